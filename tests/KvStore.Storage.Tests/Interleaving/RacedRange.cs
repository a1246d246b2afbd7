using System.Collections.Immutable;
using System.Text;
using KvStore.Storage.Engine;
using KvStore.Storage.Engine.Index;
using KvStore.Storage.Tests.Engine;

namespace KvStore.Storage.Tests.Interleaving;

/// <summary>A range in memory, the list of its writes, and reads that compare the two.</summary>
internal sealed class RacedRange
{
    private readonly List<Write> _writes = [];
    /// <summary>The existing keys at each revision. A revision is added before it is published.</summary>
    private readonly List<ImmutableSortedDictionary<string, Write>> _states =
        [ImmutableSortedDictionary.Create<string, Write>(StringComparer.Ordinal)];
    /// <summary>The expected results of scans, which thousands of reads share.</summary>
    private readonly Dictionary<(ulong Revision, string Start, string End), Write[]> _intervals = [];

    public RacedRange(IndexBudget? budget = null)
    {
        Store = new StoreTwins("memory", index: budget).Open();
        Range = Store.CreateRange(new RangeIncarnation(1));
    }

    public GroupStore Store { get; }
    public RangeStore Range { get; }

    private Revision Next => new((ulong)_states.Count);

    /// <summary>Publishes one revision that puts these keys. A key after a minus sign is deleted instead.</summary>
    public void Commit(params IEnumerable<string> keys)
    {
        var writes = keys.Select((key, sub) => new Write(key.TrimStart('-'), Next.Value, (uint)sub, key[0] == '-'))
            .ToList();
        foreach (var write in writes)
        {
            if (write.IsDelete) Assert.True(Range.Delete(Bytes(write.Key), Next, write.Sub));
            else Range.Put(Bytes(write.Key), BitConverter.GetBytes(write.Sub), Next, write.Sub, lease: 0);
        }

        Publish(writes);
    }

    public void DeleteInterval(string start, string end)
    {
        var writes = _states[^1].Keys.Where(key => IsIn(key, start, end))
            .Select((key, sub) => new Write(key, Next.Value, (uint)sub, IsDelete: true)).ToList();
        Range.DeleteInterval(new KeyBounds(Bytes(start), Bytes(end)), Next, firstSub: 0, static (_, _, in _) => { });
        Publish(writes);
    }

    public void Compact() => Range.Compact(Range.Revision);

    /// <summary>Finishes the compactions, and moves keys to index pages if that is due.</summary>
    public void FinishBacklog()
    {
        while (!Store.CompactionBacklog.IsEmpty) Store.CompactionBacklog.FreeStep();
    }

    /// <summary>A get must return the state of a revision that was the newest at some time during the call.</summary>
    public Action Get(string key) => () =>
    {
        var from = Range.Revision;
        Write? found = Range.TryGet(Bytes(key), at: null, out var value)
            ? new Write(key, value.Modified.Value, BitConverter.ToUInt32(value.Value.Span), IsDelete: false) : null;

        if (!StatesSince(from).Any(state => state.GetValueOrDefault(key) == found))
            Assert.Fail($"The get of {key} at revision {from} or later returned {found?.ToString() ?? "nothing"}.");
    };

    /// <summary>A get at a revision must return exactly that state, unless the revision is compacted.</summary>
    public Action GetAt(string key, ulong at) => () =>
    {
        var isFound = Range.Index.TryFind(Bytes(key), new Revision(at), out var version) && !version.IsTombstone;
        if (at < Range.CompactRevision.Value) return;

        var found = isFound ? new Write(key, version.Modified, version.Sub, IsDelete: false) : null;
        if (found != _states[(int)at].GetValueOrDefault(key)) Assert.Fail($"{key} was {found} at revision {at}.");
    };

    /// <summary>Overwrites must not change the number of keys, not even briefly.</summary>
    public Action CountKeys() => () =>
    {
        var keys = Range.Keys;
        if (keys != _states[^1].Count) Assert.Fail($"The range reported {keys} keys instead of {_states[^1].Count}.");
    };

    /// <summary>Reclamation must keep the record of a key's newest version.</summary>
    public Action KeepRecord(string key) => () =>
    {
        if (_states[(int)Range.Revision.Value].GetValueOrDefault(key) is not { } write) return;

        var isKept = Range.Index.Contains(Bytes(key), new Revision(write.Revision), write.Sub, 0, Range.DroppedThrough);
        var compacted = Range.CompactRevision.Value;
        var isNeeded = write.Revision > compacted || _states[(int)compacted].GetValueOrDefault(key) == write;
        if (isNeeded && !isKept) Assert.Fail($"The index lacks {write}.");
    };

    /// <summary>
    /// Reads the index as a snapshot does, but without a pin, because the pins of the paused readers would prevent
    /// every compaction. The result must be exact unless its revision was compacted meanwhile.
    /// </summary>
    public Action Scan(string start, string end, ScanOrder order) => () =>
    {
        var (at, page, found) = (Range.Revision, new IndexPage(), new List<Write>());
        for (var next = Bytes(order == ScanOrder.Ascending ? start : end); next is not null;)
        {
            next = order == ScanOrder.Ascending
                ? Range.Index.ReadAscending(next, Bytes(end), at, page)
                : Range.Index.ReadDescending(Bytes(start), next, at, page);
            AddWrites(page, found);
        }

        if (order == ScanOrder.Descending) found.Reverse();
        if (at >= Range.CompactRevision) AssertSame(Existing(at, start, end), found);
    };

    /// <summary>Reads the writes after a revision as a watch does, but also without a pin.</summary>
    public Action ReadJournal(ulong after) => () =>
    {
        var (through, page, found) = (Range.Revision, new IndexPage(), new List<Write>());
        var place = Range.Index.Resident.JournalStart;
        for (var hasMore = true; hasMore;)
        {
            hasMore = Range.Index.Resident.ReadJournal(ref place, new Revision(after), through, page);
            AddWrites(page, found);
        }

        if (after < Range.CompactRevision.Value) return;
        var first = _writes.FindLastIndex(write => write.Revision <= after) + 1;
        AssertSame(_writes.Skip(first).TakeWhile(write => write.Revision <= through.Value), found);
    };

    /// <summary>Takes a snapshot, whose pin must make its keys exact.</summary>
    public Action ScanSnapshot(string start, string end) => () =>
    {
        using var snapshot = Range.Snapshot();
        var found = snapshot.Scan(Bytes(start), Bytes(end)).Select(value => new Write(
            Encoding.UTF8.GetString(value.Key.Span), value.Modified.Value, BitConverter.ToUInt32(value.Value.Span),
            IsDelete: false));
        AssertSame(Existing(snapshot.Revision, start, end), [.. found]);
    };

    public static byte[] Bytes(string key) => Encoding.UTF8.GetBytes(key);

    private static bool IsIn(string key, string start, string end) =>
        string.CompareOrdinal(key, start) >= 0 && string.CompareOrdinal(key, end) < 0;

    private static void AddWrites(IndexPage page, List<Write> writes)
    {
        // The page belongs to one reader, so a pause at its loads would only repeat a schedule.
        var reader = Participant.Current;
        Participant.Current = null;
        for (var i = 0; i < page.Count; i++)
        {
            var version = page[i];
            writes.Add(new(Encoding.UTF8.GetString(page.Key(i)), version.Modified, version.Sub, version.IsTombstone));
        }

        Participant.Current = reader;
    }

    /// <summary>The comparison of xunit is too slow to run for every read.</summary>
    private static void AssertSame(IEnumerable<Write> expected, List<Write> found)
    {
        if (!expected.SequenceEqual(found)) Assert.Equal(expected, found);
    }

    private Write[] Existing(Revision at, string start, string end)
    {
        if (_intervals.TryGetValue((at.Value, start, end), out var known)) return known;
        return _intervals[(at.Value, start, end)] =
            [.. _states[(int)at.Value].Values.Where(write => IsIn(write.Key, start, end))];
    }

    private IEnumerable<ImmutableSortedDictionary<string, Write>> StatesSince(Revision from) =>
        _states.Take((int)from.Value..((int)Range.Revision.Value + 1));

    private void Publish(List<Write> writes)
    {
        var (revision, state) = (Next, _states[^1].ToBuilder());
        foreach (var write in writes)
        {
            if (write.IsDelete) state.Remove(write.Key);
            else state[write.Key] = write;
        }

        _writes.AddRange(writes);
        _states.Add(state.ToImmutable());
        Range.Publish(revision);
    }

    private sealed record Write(string Key, ulong Revision, uint Sub, bool IsDelete);
}
