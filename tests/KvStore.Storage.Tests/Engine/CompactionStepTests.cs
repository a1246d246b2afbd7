using System.Buffers.Binary;
using KvStore.Storage.Engine;
using KvStore.Storage.Engine.Index;

namespace KvStore.Storage.Tests.Engine;

/// <summary>A compaction takes effect at once, and frees its history in short steps.</summary>
public sealed class CompactionStepTests
{
    private const int Keys = 5 * CompactionBacklog.StepWrites;

    public static TheoryData<string> Kinds => StoreTwins.Kinds;

    public static TheoryData<int> Seeds() => [.. Enumerable.Range(1, 20)];

    [Fact]
    public void The_keys_of_one_large_delete_are_freed_in_steps()
    {
        using var twins = new StoreTwins("memory");
        using var store = twins.Open();
        var range = CompactedAfterDelete(store);

        Assert.Equal(2UL, range.CompactRevision.Value);
        Assert.Throws<CompactedException>(() => range.Snapshot(new Revision(1)));
        Assert.Equal(2 * Keys, range.Index.Tables.Versions.Count);
        while (!store.CompactionBacklog.IsEmpty)
        {
            var keys = range.Index.Tables.Entries.Count;
            Assert.True(range.DroppedThrough < range.CompactRevision);
            store.CompactionBacklog.FreeStep();
            Assert.InRange(keys - range.Index.Tables.Entries.Count, 0, CompactionBacklog.StepWrites);
        }
        Assert.Equal((0, 0L, 2UL), (range.Index.Tables.Versions.Count, range.RecordBytes, range.DroppedThrough.Value));
    }

    [Fact]
    public void A_step_also_frees_as_many_writes_as_have_arrived_since_the_previous_one()
    {
        using var twins = new StoreTwins("memory");
        using var store = twins.Open();
        var range = CompactedAfterDelete(store);
        for (var key = 0; key < 2 * Keys; key++) range.Put(KeyOf(Keys + key), [], new Revision(3), (uint)key, 0);
        range.Publish(new Revision(3));

        store.CompactionBacklog.FreeStep();
        Assert.True(store.CompactionBacklog.IsEmpty);
        Assert.Equal(2 * Keys, range.Index.Tables.Versions.Count);
    }

    [Fact]
    public void Publishing_after_a_snapshot_has_ended_leaves_the_steps_to_the_backlog()
    {
        using var twins = new StoreTwins("memory");
        using var store = twins.Open();
        var range = CompactedAfterDelete(store);
        for (ulong revision = 3; revision < 20; revision++)
        {
            range.SnapshotNewest().Dispose();
            range.Publish(new Revision(revision));
        }
        Assert.Equal((2 * Keys, true), (range.Index.Tables.Versions.Count, range.IsFreeingHistory));

        while (!store.CompactionBacklog.IsEmpty) store.CompactionBacklog.FreeStep();
        Assert.Equal((0, false), (range.Index.Tables.Versions.Count, range.IsFreeingHistory));
    }

    [Fact]
    public void A_split_finishes_the_compaction()
    {
        using var twins = new StoreTwins("memory");
        using var store = twins.Open();
        var range = store.NarrowRange(CompactedAfterDelete(store).Incarnation, KeyOf(10), default);

        store.CompactionBacklog.FreeStep();
        Assert.True(store.CompactionBacklog.IsEmpty);
        Assert.Equal((0, 0L), (range.Index.Tables.Versions.Count, range.RecordBytes));
    }

    [Theory, MemberData(nameof(Kinds))]
    public void No_deleted_key_returns_after_a_reclaim_step_and_a_restart_between_two_steps(string kind)
    {
        using var twins = new StoreTwins(kind);
        using (var store = twins.Open())
        {
            var range = CompactedAfterDelete(store);
            while (range.Index.Tables.Entries.Count > Keys / 2) store.CompactionBacklog.FreeStep();
            GroupStoreTests.Checkpoint(store, "");
            Assert.True(store.Reclaim());
            GroupStoreTests.Checkpoint(store, "");
        }
        using var again = twins.Open();
        Assert.Equal(0, Assert.Single(again.Ranges).Index.Tables.Versions.Count);
    }

    /// <summary>
    /// Each revision may write a key several times. Halfway through, a simulated split hides half of the keys.
    /// </summary>
    [Theory, MemberData(nameof(Seeds))]
    public void Steps_between_writes_reach_the_same_index_as_whole_compactions(int seed)
    {
        const int KeysMax = 40, Revisions = 400;
        var random = new Random(seed);
        KeyIndex stepped = new(new IndexTables()), whole = new(new IndexTables());
        var compacted = Revision.Zero;
        for (ulong revision = 1; revision <= Revisions; revision++)
        {
            var firstKey = revision > Revisions / 2 ? KeysMax / 2 : 0;
            for (uint sub = 0, writes = (uint)random.Next(1, 20); sub < writes; sub++)
            {
                var key = KeyOf(random.Next(firstKey, KeysMax));
                var version = new VersionSlot
                {
                    Modified = revision, Sub = sub, LengthAndFlag = random.Next(2) == 0 ? 0x8000_0000 : 5,
                };
                stepped.Add(key, ResidentKeys.PlaceOf(stepped, key), version);
                whole.Add(key, ResidentKeys.PlaceOf(whole, key), version);
            }
            if (random.Next(10) == 0) compacted = new Revision(revision - 1);
            whole.Drop(compacted);
            stepped.Drop(compacted, random.Next(20));
            foreach (var index in (KeyIndex[])[stepped, whole])
            {
                if (revision == Revisions / 2) index.Clip(new KeyBounds(KeyOf(KeysMax / 2), default));
                index.FreeHiddenKeys(1);
            }
            Assert.Equal(Contents(whole, compacted), Contents(stepped, compacted));
            Assert.Equal(Contents(whole, new Revision(revision)), Contents(stepped, new Revision(revision)));
        }
        Assert.Equal(compacted, stepped.Drop(compacted));
        Assert.Equal(ResidentKeys.CountsOf(whole), ResidentKeys.CountsOf(stepped));
    }

    private static List<(ulong Revision, uint Sub)> Contents(KeyIndex index, Revision at)
    {
        var (versions, page) = (new List<(ulong, uint)>(), new IndexPage());
        for (byte[]? next = []; next is not null;)
        {
            next = index.ReadAscending(next, default, at, page);
            for (var i = 0; i < page.Count; i++) versions.Add((page[i].Modified, page[i].Sub));
        }
        return versions;
    }

    private static RangeStore CompactedAfterDelete(GroupStore store)
    {
        var range = store.CreateRange(new RangeIncarnation(1));
        for (var key = 0; key < Keys; key++) range.Put(KeyOf(key), [], new Revision(1), (uint)key, 0);
        for (var key = 0; key < Keys; key++) range.Delete(KeyOf(key), new Revision(2), (uint)key);
        range.Publish(new Revision(2));
        range.Compact(new Revision(2));
        return range;
    }

    private static byte[] KeyOf(int number)
    {
        var key = new byte[sizeof(int)];
        BinaryPrimitives.WriteInt32BigEndian(key, number);
        return key;
    }
}
