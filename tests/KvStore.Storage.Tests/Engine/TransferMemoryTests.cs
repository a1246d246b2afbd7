using KvStore.Storage.Engine;
using KvStore.Storage.FileSystem;
using KvStore.Storage.Scrubbing;

namespace KvStore.Storage.Tests.Engine;

/// <summary>Checkpoints and copies of a range need only a bounded amount of additional memory.</summary>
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
    public void A_backup_reads_the_keys_of_its_revision_in_the_order_of_their_writes_within_the_budget()
    {
        const int Keys = 5000, Writes = 8000, From = 1000;
        var budget = new IndexBudget(256 << 10);
        using var twins = new StoreTwins("memory", index: budget);
        using var store = twins.Open();
        var range = store.CreateRange(new RangeIncarnation(1));
        var (random, newest) = (new Random(1), new Dictionary<int, ulong>());
        for (var revision = 1UL; revision <= 2 * Writes; revision++)
        {
            var key = random.Next(Keys);
            range.Put(BitConverter.GetBytes(key), [], new Revision(revision), 0, 0);
            if (revision <= Writes) newest[key] = revision;
        }
        range.Publish(new Revision(2 * Writes));
        using var snapshot = range.Snapshot(new Revision(Writes));
        range.Compact(range.Revision);

        var pages = snapshot.ReadByRevision(new Revision(From), default, default, bytesMax: 1000)
            .Select(values => (Values: values, budget.ReservedBytes)).ToList();

        Assert.Equal(newest.Where(pair => pair.Value >= From).OrderBy(pair => pair.Value), pages
            .SelectMany(page => page.Values)
            .Select(value => KeyValuePair.Create(BitConverter.ToInt32(value.Key.Span), value.Modified.Value)));
        Assert.InRange(pages.Max(page => page.Values.Count), 1, 1000 / StoredRecord.HeaderBytes);
        Assert.InRange(pages.Max(page => page.ReservedBytes), 1, budget.LimitBytes / 8);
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

    [Theory, InlineData(0), InlineData(8), InlineData(5 << 20), InlineData((8 << 20) + 19)]
    public void A_large_state_is_verified_without_a_copy(int corruptOffset)
    {
        using var twins = new StoreTwins("faster");
        var (files, path, state) = (twins.FileSystem, $"{twins.Directory}/state", new byte[(8 << 20) + 1]);
        files.CreateDirectory(twins.Directory);
        ChecksummedFile.Write(files, twins.Directory, "state", state);
        var before = GC.GetAllocatedBytesForCurrentThread();

        Assert.True(ChecksummedFile.Holds(files, twins.Directory, "state", state));
        Assert.Equal(state.Length, ChecksummedFile.VerifyInPieces(files, path));
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, state.Length / 2);

        using (var file = files.Open(path, FileOpen.OpenExisting)) file.WriteAt([0xA5], corruptOffset);
        Assert.False(ChecksummedFile.Holds(files, twins.Directory, "state", state));
        Assert.Throws<CorruptFileException>(() => ChecksummedFile.VerifyInPieces(files, path));
    }

    [Fact]
    public void A_checkpoint_without_memory_can_be_repeated()
    {
        using var twins = new StoreTwins("memory");
        var outcomes = new List<Exception?>();
        using (var store = twins.Open())
        {
            Assert.True(store.BeginCheckpoint(Array.MaxLength, _ => { }, outcomes.Add));
            Assert.True(store.BeginCheckpoint(1, to => to.Fill(7), outcomes.Add));
        }

        Assert.Collection(outcomes, first => Assert.IsType<InsufficientMemoryException>(first), Assert.Null);
        using var again = twins.Open();
        Assert.Equal([7], again.RecoveredState!.Value.ToArray());
    }

    [Fact]
    public void A_recovered_store_releases_its_state()
    {
        using var twins = new StoreTwins("faster");
        using (var store = twins.Open()) Assert.True(store.BeginCheckpoint(new byte[1], _ => { }));
        using var records = twins.Factory.Open($"{twins.Directory}/store-1");
        Assert.NotNull(records.RecoveredState);

        records.CompleteRecovery();

        Assert.Null(records.RecoveredState);
    }
}
