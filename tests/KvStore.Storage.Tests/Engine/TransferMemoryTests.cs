using KvStore.Storage.Engine;

namespace KvStore.Storage.Tests.Engine;

/// <summary>Checkpoints and copies of a range need only a bounded amount of further memory.</summary>
public sealed class TransferMemoryTests
{
    [Theory, InlineData(1), InlineData(5000)]
    public void The_ids_of_a_copy_count_against_the_index_budget_and_take_only_a_part_of_it(int keysPerRevision)
    {
        const int Keys = 10_000;
        var budget = new IndexBudget(256 << 10);
        using var twins = new StoreTwins("memory", index: budget);
        using var store = twins.Open();
        var range = store.CreateRange(new RangeIncarnation(1));
        var written = Enumerable.Range(0, Keys).Select(i => new RecordId(
            range.Incarnation, new Revision((ulong)(1 + i / keysPerRevision)), (uint)(i % keysPerRevision))).ToList();
        for (var i = 0; i < Keys; i++) range.Put(BitConverter.GetBytes(i), [], written[i].Revision, written[i].Sub, 0);
        range.Publish(written[^1].Revision);
        range.Compact(range.Revision);
        using var snapshot = range.Snapshot(history: SnapshotHistory.All);

        var read = snapshot.Records(Revision.Zero).Select(each => (each.Id, budget.ReservedBytes)).ToList();

        Assert.Equal(written, read.Select(each => each.Id));
        Assert.InRange(read.Max(each => each.ReservedBytes), 1, budget.LimitBytes / 8);
        Assert.Equal(0, budget.ReservedBytes);
    }

    [Fact]
    public void A_large_state_is_copied_once_for_each_step_of_a_checkpoint()
    {
        using var twins = new StoreTwins("faster");
        twins.FileSystem.CreateDirectory(twins.Directory);
        var state = new byte[4 << 20];
        state[^1] = 1;
        var before = GC.GetAllocatedBytesForCurrentThread();

        var encoded = new GroupStoreState([], state) { Catalog = new byte[10] }.Encode();
        ChecksummedFile.Write(twins.FileSystem, twins.Directory, "state", encoded);
        var read = GroupStoreState.Decode(ChecksummedFile.Read(twins.FileSystem, twins.Directory, "state")!);

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 3 * state.Length);
        Assert.True(read.NodeState.Span.SequenceEqual(state));
        Assert.Equal(10, read.Catalog.Length);
    }
}
