using KvStore.Simulation.MemoryStorage;
using KvStore.Storage.Engine;
using static KvStore.Storage.Tests.Engine.GroupStoreTests;

namespace KvStore.Storage.Tests.Engine;

/// <summary>Tests the index that a range builds while it receives a Raft snapshot.</summary>
public sealed class BatchedRestoreTests : IDisposable
{
    private const ulong Revisions = 900;

    private readonly StoreTwins _source = new("memory"), _target = new("memory", index: TinyIndexBudget.Create());

    public void Dispose()
    {
        _source.Dispose();
        _target.Dispose();
    }

    [Theory, InlineData(0, false), InlineData(2, false), InlineData(600, false), InlineData(Revisions, false)]
    [InlineData(600, true)]
    public void A_copy_equals_its_source_also_after_a_restart(ulong compacted, bool diskFills)
    {
        var writes = new KnownWrites(seed: 1, keys: 900);
        using var source = _source.Open();
        var original = source.CreateRange(new RangeIncarnation(1));
        for (ulong revision = 1; revision <= Revisions; revision++) writes.Apply(original, revision);
        original.Compact(new Revision(compacted));
        using var snapshot = original.Snapshot(null, SnapshotHistory.All);
        using (var target = _target.Open())
        {
            var copy = target.CreateRange(snapshot.Description);
            copy.BeginRestore();
            foreach (var (id, record) in snapshot.Records(Revision.Zero))
            {
                if (diskFills && id.Revision.Value >= compacted / 2) _target.FillDisk();
                copy.Restore(id, record);
            }
            copy.EndRestore();
            _target.EmptyDisk();
            copy.Publish(original.Revision);

            writes.Check(copy);
            Assert.Equal((original.Keys, original.Bytes, original.RecordBytes),
                (copy.Keys, copy.Bytes, copy.RecordBytes));
            Assert.Equal(compacted > 2, copy.Index.Paged is not null);
            if (compacted > 2 && !diskFills) Assert.Equal(compacted, copy.Index.Paged!.Settled.Value);
            Checkpoint(target, "");
        }

        using var reopened = _target.Open();
        writes.Check(reopened.Ranges.Single());
    }

    [Theory, InlineData(1), InlineData(100)]
    public void Two_versions_of_a_key_before_the_compaction_revision_are_refused(int keys)
    {
        using var source = _source.Open();
        var original = source.CreateRange(new RangeIncarnation(1));
        for (var i = 0; i <= keys; i++) Put(original, $"key-{i % keys}", "value", (ulong)i + 1);
        using var snapshot = original.Snapshot(null, SnapshotHistory.All);
        using var target = _target.Open();
        var copy = target.CreateRange(snapshot.Description with { CompactRevision = snapshot.Revision });
        copy.BeginRestore();

        Assert.Throws<InvalidDataException>(() =>
        {
            foreach (var (id, record) in snapshot.Records(Revision.Zero)) copy.Restore(id, record);
            copy.EndRestore();
        });
    }
}
