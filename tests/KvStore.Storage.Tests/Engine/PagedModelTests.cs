using System.Text;
using KvStore.Simulation.MemoryStorage;
using KvStore.Storage.Engine;
using KvStore.Tests;
using Model = System.Collections.Immutable.ImmutableSortedDictionary<string, KvStore.Storage.Engine.KeyState>;

namespace KvStore.Storage.Tests.Engine;

/// <summary>
/// Compares a range that has a tiny index memory budget with a model that keeps one sorted dictionary per revision. The
/// sweeps that page keys out to disk are interrupted by writes, compactions, splits, copies, reclaim steps, full disks
/// and restarts.
/// </summary>
public sealed class PagedModelTests : IDisposable
{
    private const int Keys = 600;

    private readonly List<Model> _revisions = [Model.Empty.WithComparers(StringComparer.Ordinal)];
    private readonly List<RangeSnapshot> _snapshots = [];
    private StoreTwins _twins = null!;
    private GroupStore _store = null!;
    private RangeStore _range = null!;
    private Random _random = null!;
    private int _partitionsMax, _loads;

    public static TheoryData<string, int> Seeds()
    {
        var seeds = new TheoryData<string, int>();
        for (var seed = 1; seed <= TestSize.Of(4, 6); seed++) seeds.Add("memory", seed);
        seeds.Add("faster", 11);
        return seeds;
    }

    [Theory, MemberData(nameof(Seeds))]
    public async Task The_index_answers_as_a_sorted_dictionary_does(string kind, int seed)
    {
        _random = new Random(seed);
        _twins = new StoreTwins(kind, 256 << 10, TinyIndexBudget.Create(2 << seed % 4, readsInBackground: true));
        _store = _twins.Open();
        _range = _store.CreateRange(new RangeIncarnation(1));
        for (var step = 0; step < 1200; step++)
        {
            switch (_random.Next(200))
            {
                case < 100: Write(); break;
                case < 102: DeleteInterval(); break;
                case < 120: Compact(); break;
                case < 170: _store.CompactionBacklog.FreeStep(); break;
                case < 174: _range.FreeHiddenKeys(_random.Next(1, 30)); break;
                case < 176: _snapshots.Add(_range.Snapshot()); break;
                case < 181: EndSnapshots(); break;
                case < 183: GroupStoreTests.Checkpoint(_store, ""); break;
                case < 185: Reclaim(); break;
                case < 187: Restart(); break;
                case < 188: Split(); break;
                case < 189: Replace(); break;
                case < 190: SweepOnFullDisk(); break;
                default: await CompareAsync(); break;
            }
            _partitionsMax = Math.Max(_partitionsMax, _range.Index.Paged?.Partitions.Length ?? 0);
        }
        await CompareAsync();
        Assert.True(_partitionsMax > 2 && _loads > 0, $"{_partitionsMax} partitions, {_loads} starts with saved pages");
    }

    public void Dispose()
    {
        _store.Dispose();
        Assert.Equal(0, _twins.Factory.Index!.UncachedBytes);
        _twins.Dispose();
    }

    private static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);

    private static string Text(ReadOnlySpan<byte> bytes) => Encoding.UTF8.GetString(bytes);

    /// <summary>
    /// Returns the key with this number. Some keys are prefixes of others, and some are too long for a page.
    /// </summary>
    private static string KeyOf(int number) =>
        $"k{number / 3:000}" + new string('x', number % 3 * (number % 50 == 1 ? 40 : 1));

    private static string ValueOf(in KeyState state) => new('v', (int)(state.Modified.Value % 150));

    private KeyBounds SomeInterval(int lengthMax)
    {
        var first = _random.Next(Keys);
        return new(_random.Next(20) == 0 && lengthMax == Keys ? [] : Bytes(KeyOf(first)),
            first + _random.Next(1, lengthMax) is < Keys and var end ? Bytes(KeyOf(end)) : []);
    }

    private void Write()
    {
        var (model, revision, sub) = (_revisions[^1], new Revision((ulong)_revisions.Count), 0u);
        for (var left = _random.Next(1, 8); left > 0; left--)
        {
            var key = KeyOf(_random.Next(Keys));
            if (!_range.Bounds.Contains(Bytes(key))) continue;
            var exists = model.TryGetValue(key, out var expected);
            KeyState before;
            if (_random.Next(5) == 0)
            {
                Assert.Equal(exists, _range.Delete(Bytes(key), revision, sub++, out before));
                model = model.Remove(key);
            }
            else
            {
                var lease = _random.Next(4) == 0 ? (ulong)_random.NextInt64() : 0;
                var state = new KeyState(exists ? expected.Create : revision, revision, expected.Version + 1, lease)
                {
                    Deadline = lease == 0 && _random.Next(4) == 0 ? (ulong)_random.NextInt64() : 0,
                };
                _range.Put(Bytes(key), Bytes(ValueOf(state)), revision, sub++, lease, out before,
                    deadline: state.Deadline);
                model = model.SetItem(key, state);
            }
            Assert.Equal(expected, before);
        }
        Publish(model);
    }

    private void DeleteInterval()
    {
        var (keys, deleted) = (SomeInterval(60).Within(_range.Bounds), new List<(string, KeyState)>());
        var expected = In(_revisions[^1], keys);
        Assert.Equal(expected.Count, _range.CountNewest(keys, int.MaxValue));
        Assert.Equal(BytesOf(expected), _range.NewestBytesIn(keys));
        _range.DeleteInterval(keys, new Revision((ulong)_revisions.Count), 0,
            (ReadOnlySpan<byte> key, uint _, in KeyState state) => deleted.Add((Text(key), state)));
        KnownWrites.AssertSame(expected, deleted);
        Publish(_revisions[^1].RemoveRange(expected.Select(entry => entry.Key)));
    }

    private void Publish(Model model)
    {
        _range.Publish(new Revision((ulong)_revisions.Count));
        _revisions.Add(model);
    }

    private void Compact() => _range.Compact(new Revision((ulong)Math.Max(0, _revisions.Count - 1 - _random.Next(20))));

    private void EndSnapshots()
    {
        foreach (var snapshot in _snapshots)
        {
            CompareScans(snapshot);
            snapshot.Dispose();
        }
        _snapshots.Clear();
    }

    private void Reclaim()
    {
        GroupStoreTests.Checkpoint(_store, "");
        if (_random.Next(4) == 0) _store.LogSweep.Step();
        else _store.Reclaim();
    }

    /// <summary>
    /// Checkpoints and reopens the store, which must accept the stored index pages unless they have been deleted.
    /// </summary>
    private void Restart()
    {
        EndSnapshots();
        GroupStoreTests.Checkpoint(_store, "");
        var saved = _range.Index.Paged is { Settled.Value: > 0 } paged ? paged.File : null;
        // Compact after the checkpoint, to check that compaction does not overwrite the pages that the checkpoint
        // refers to.
        _range.Compact(_range.Revision);
        while (!_store.CompactionBacklog.IsEmpty) _store.CompactionBacklog.FreeStep();
        _store.Dispose();
        _twins.Log.Take();
        var isDeleted = saved is not null && _loads > 0 && _random.Next(3) == 0;
        if (isDeleted) saved!.Discard();
        _store = _twins.Open();
        _range = Assert.Single(_store.Ranges);
        if (isDeleted) return;
        Assert.Empty(_twins.Log.Take());
        if (saved is null) return;
        Assert.Equal(saved.Path, _range.Index.Paged!.File.Path);
        _loads++;
    }

    private void Split()
    {
        EndSnapshots();
        var kept = _range.Bounds.Within(
            new KeyBounds(Bytes(KeyOf(_random.Next(Keys / 5))), Bytes(KeyOf(Keys - 1 - _random.Next(Keys / 5)))));
        _range = _store.NarrowRange(_range.Incarnation, kept.Start, kept.End);
        for (var i = (int)_range.CompactRevision.Value; i < _revisions.Count; i++)
            _revisions[i] = _revisions[i].RemoveRange(_revisions[i].Keys.Where(key => !kept.Contains(Bytes(key))));
    }

    /// <summary>
    /// Replaces the range with a copy that has a new incarnation and no key bounds. Range merges, range moves and
    /// snapshot installs copy records in the same way.
    /// </summary>
    private void Replace()
    {
        EndSnapshots();
        var incarnation = new RangeIncarnation(_range.Incarnation.Value + 1);
        var copy = _store.CreateRange(RangeDescription.New(incarnation) with { CompactRevision =
            _range.CompactRevision });
        if (incarnation.Value % 2 == 0) copy.BeginRestore();
        using (var snapshot = _range.Snapshot(null, SnapshotHistory.All))
            foreach (var (id, record) in snapshot.Records(Revision.Zero))
                copy.Restore(id with { Incarnation = incarnation }, record);
        copy.EndRestore();
        copy.Publish(_range.Revision);
        copy.Compact(_range.CompactRevision);
        _store.DropRange(_range.Incarnation);
        _range = copy;
    }

    private void SweepOnFullDisk()
    {
        _twins.FillDisk(_random.Next(4 * TinyIndexBudget.PageBytes));
        Compact();
        while (!_store.CompactionBacklog.IsEmpty) _store.CompactionBacklog.FreeStep();
        _twins.EmptyDisk();
    }

    private async Task CompareAsync()
    {
        var newest = In(_revisions[^1], default);
        Assert.Equal((newest.Count, BytesOf(newest)), (_range.Keys, _range.Bytes));
        Assert.InRange(_range.RecordBytes, _range.Bytes + _range.Keys * StoredRecord.HeaderBytes, long.MaxValue);
        var at = _random.Next((int)_range.CompactRevision.Value, _revisions.Count);
        using var snapshot = _range.Snapshot(new Revision((ulong)at));
        CompareScans(snapshot);
        var keys = Enumerable.Range(0, 24).Select(_ => KeyOf(_random.Next(Keys))).ToArray();
        var values = new KeyValue?[keys.Length];
        await _range.GetManyAsync(Array.ConvertAll(keys, key => (ReadOnlyMemory<byte>)Bytes(key)), values,
            int.MaxValue, snapshot.Revision);
        foreach (var (key, value) in keys.Zip(values))
        {
            var expected = _revisions[at].TryGetValue(key, out var state) ? ValueOf(state) : null;
            Assert.Equal(expected, value is { } found ? Text(found.Value.Span) : null);
            Assert.Equal(value?.Modified, (await _range.GetAsync(Bytes(key), snapshot.Revision))?.Modified);
        }
    }

    private void CompareScans(RangeSnapshot snapshot)
    {
        var keys = SomeInterval(Keys);
        var expected = In(_revisions[(int)snapshot.Revision.Value], keys);
        Assert.Equal(expected.Count, snapshot.Count(keys.Start.Span, keys.End.Span));
        foreach (var order in (ScanOrder[])[ScanOrder.Ascending, ScanOrder.Descending])
        {
            var content = order == ScanOrder.Ascending ? ScanContent.KeysAndValues : ScanContent.KeysOnly;
            KnownWrites.AssertSame(expected, snapshot.Scan(keys.Start, keys.End, order, content).Select(entry => (
                Text(entry.Key.Span),
                new KeyState(entry.Create, entry.Modified, entry.Version, entry.Lease) { Deadline = entry.Deadline })));
            expected.Reverse();
        }
    }

    private static List<(string Key, KeyState State)> In(Model model, KeyBounds keys) =>
        [.. model.Where(entry => keys.Contains(Bytes(entry.Key))).Select(entry => (entry.Key, entry.Value))];

    private static long BytesOf(List<(string Key, KeyState State)> entries) =>
        entries.Sum(entry => entry.Key.Length + ValueOf(entry.State).Length);
}
