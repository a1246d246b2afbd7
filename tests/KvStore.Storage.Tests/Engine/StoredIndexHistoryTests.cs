using KvStore.Storage.Engine;

namespace KvStore.Storage.Tests.Engine;

/// <summary>
/// Tests the stored index with random histories. They include writes during checkpoints and reclaim steps, and crashes
/// between checkpoints.
/// </summary>
public sealed class StoredIndexHistoryTests
{
    [Theory]
    [InlineData("memory", 1), InlineData("memory", 2)]
    [InlineData("faster", 1), InlineData("faster", 2), InlineData("faster", 3)]
    public async Task A_store_opens_from_its_index_as_it_does_from_its_records(string kind, int seed)
    {
        var (random, writes) = (new Random(seed), new KnownWrites((ulong)seed, keys: 1500));
        using var twins = new StoreTwins(kind, memoryBytes: seed % 3 * 5 * (64 << 10));
        var (disk, directory, rebuilds) = (twins.FileSystem, $"{twins.Directory}/store-1", 0);
        for (var life = 0; life < 4; life++)
        {
            using (var store = twins.Open()) await LiveAsync(store, writes, random);
            var fromIndex = Content(twins, writes);
            Assert.Empty(twins.Log.Take());

            // Delete the index files to force a rebuild, and compare the results. The original files are put back
            // afterwards, so that the stored index accumulates the effects of all runs.
            var files = IndexFiles().ToDictionary(path => path, disk.ReadAll);
            IndexFiles().ForEach(disk.DeleteFile);
            KnownWrites.AssertSame(Content(twins, writes), fromIndex);
            rebuilds += Math.Sign(twins.Log.Take().Length);
            IndexFiles().ForEach(disk.DeleteFile);
            foreach (var (path, content) in files) disk.Overwrite(path, content);
        }

        Assert.NotEqual(0, rebuilds);

        List<string> IndexFiles() => [.. disk.List(directory)
            .Where(name => name.StartsWith("index", StringComparison.Ordinal)).Select(name => $"{directory}/{name}")];
    }

    private static async Task LiveAsync(GroupStore store, KnownWrites writes, Random random)
    {
        var range = store.Ranges.SingleOrDefault() ?? store.CreateRange(new RangeIncarnation(1));
        for (var round = 0; round < 3; round++)
        {
            var reclaiming = random.Next(4) switch
            {
                0 => Task.Run(store.Reclaim),
                1 => Task.Run(() => store.LogSweep.Step() != SweepOutcome.Blocked),
                _ => Task.FromResult(false),
            };
            Write(random.Next(900));
            var done = new TaskCompletionSource<Exception?>(TaskCreationOptions.RunContinuationsAsynchronously);
            Assert.True(store.BeginCheckpoint("state"u8.ToArray(), done.SetResult));
            Write(random.Next(300));
            Assert.Null(await done.Task);
            await reclaiming;
            if (random.Next(2) == 0) range.Compact(new Revision(Math.Max(range.Revision.Value, 500) - 500));
        }

        store.RecordScrub?.VerifyAll();

        void Write(int revisions)
        {
            for (var i = 0; i < revisions; i++) writes.Apply(range, range.Revision.Value + 1);
        }
    }

    /// <summary>
    /// Opens and checks the store. Returns one line with the range's totals, and one line per key with its revisions
    /// and version.
    /// </summary>
    private static List<string> Content(StoreTwins twins, KnownWrites writes)
    {
        using var store = twins.Open();
        var range = store.Ranges.Single();
        writes.Check(range);
        store.RecordScrub?.VerifyAll();
        using var snapshot = range.Snapshot();
        return
        [
            $"{range.Revision.Value} {range.Keys} {range.Bytes} {range.RecordBytes}",
            .. snapshot.Scan(default, default, ScanOrder.Ascending, ScanContent.KeysOnly).Select(entry =>
                $"{Convert.ToHexString(entry.Key.Span)} {entry.Create.Value} {entry.Modified.Value} {entry.Version}"),
        ];
    }
}
