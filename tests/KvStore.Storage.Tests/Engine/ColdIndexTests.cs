using System.Text;
using KvStore.Storage.Engine;

namespace KvStore.Storage.Tests.Engine;

/// <summary>Gets of keys whose index pages are only on disk.</summary>
public sealed class ColdIndexTests
{
    [Theory, InlineData(1), InlineData(64)]
    public async Task The_thread_of_a_get_never_waits_for_a_page_even_if_none_stays_cached(int count)
    {
        var budget = new IndexBudget(1) { PageBytes = 128, ReadsInBackground = true };
        using var twins = new StoreTwins("faster", index: budget) { WatchedFiles = "/pages.", NothingIsCached = true };
        using var store = twins.Open();
        // The writer may wait for pages, so it must not run on the thread pool.
        var range = await Task.Factory.StartNew(() => Fill(store), CancellationToken.None,
            TaskCreationOptions.LongRunning, TaskScheduler.Default);
        var keys = Enumerable.Range(1, count).Select(i => (ReadOnlyMemory<byte>)Encoding.UTF8.GetBytes($"{i * 15}"));
        var (asked, values, before) = (keys.ToArray(), new KeyValue?[count], twins.LogReads);

        await Task.Run(async () =>
        {
            if (count == 1) values[0] = await range.GetAsync(asked[0], at: null);
            else await range.GetManyAsync(asked, values, int.MaxValue);
        });

        Assert.Equal(asked.Select(key => key.ToArray()), values.Select(value => value?.Value.ToArray()));
        Assert.InRange(twins.LogReads - before, count, int.MaxValue);
        Assert.False(twins.PoolThreadWaited);
    }

    private static RangeStore Fill(GroupStore store)
    {
        var range = store.CreateRange(new RangeIncarnation(1));
        for (ulong i = 1; i <= 1000; i++) GroupStoreTests.Put(range, $"{i}", $"{i}", i);
        range.Compact(range.Revision);
        while (!store.CompactionBacklog.IsEmpty) store.CompactionBacklog.FreeStep();
        return range;
    }
}
