using System.Collections.Immutable;
using KvStore.StateMachine.Indexes;
using KvStore.Storage.Engine;

namespace KvStore.Node.Replicas;

/// <summary>The corruption that has been found in a running replica and is not repaired yet. Thread-safe.</summary>
internal sealed class CorruptionReports
{
    /// <summary>Further reports are dropped, because a repair verifies the whole log anyway.</summary>
    private const int PendingMax = 256;

    /// <summary>The limit on the memory of <see cref="Keys"/>, and the estimated overhead per key.</summary>
    private const int KeyBytesMax = 4 << 20, KeyOverheadBytes = 80;

    private static readonly ImmutableSortedSet<byte[]> NoKeys = ImmutableSortedSet.Create<byte[]>(ByteOrder.Instance);

    private readonly Lock _lock = new();
    private readonly List<RecordCorruptException> _pending = [];
    private volatile ImmutableSortedSet<byte[]> _keys = NoKeys;
    private volatile ImmutableSortedSet<byte[]> _unavailableKeys = NoKeys;
    private long _keyBytes;
    /// <summary>Whether a pending report may concern a record that <see cref="Inventory"/> would not list.</summary>
    private bool _hasUntakenNews;
    private volatile string? _problem;
    private volatile bool _needsRebuild;
    private volatile bool _isMended;
    private volatile bool _hasUnlistedKeys;
    private volatile LossInventory? _inventory = LossInventory.Empty;

    /// <summary>The message of the latest report, or null if the replica is not known to be corrupt.</summary>
    public string? Problem => _problem;

    /// <summary>Whether copies of single records cannot repair the replica. It is never cleared.</summary>
    public bool NeedsRebuild => _needsRebuild;

    /// <summary>Whether reclamation can pass the known corrupt records, as it can once they are mended.</summary>
    public bool PermitsReclamation => _problem is null || (_isMended && !_needsRebuild);

    /// <summary>The keys, of any range, of which some version is known to be unreadable.</summary>
    public ImmutableSortedSet<byte[]> Keys => _keys;

    /// <summary>Whether the store may have lost records whose keys <see cref="Keys"/> does not list.</summary>
    public bool HasUnlistedKeys => _hasUnlistedKeys;

    /// <summary>Whether <see cref="Keys"/> or <see cref="HasUnlistedKeys"/> indicates an unreadable key.</summary>
    public bool MayHaveLostKeys => _hasUnlistedKeys || !_keys.IsEmpty;

    /// <summary>Notes that the store was opened with placeholders, which only a mend can list.</summary>
    public void NoteUnlistedKeys() => (_hasUnlistedKeys, _inventory) = (true, null);

    /// <summary>The lost records, or null until the repair has examined the newest corruption.</summary>
    public LossInventory? Inventory => _inventory;

    /// <summary>Publishes what a round of the repair has found, unless there is newer corruption.</summary>
    public void SetInventory(LossInventory inventory)
    {
        lock (_lock) _inventory = _hasUntakenNews ? null : inventory;
    }

    public void Add(RecordCorruptException report)
    {
        lock (_lock)
        {
            _problem = report.Message;
            _needsRebuild |= !report.IsRepairedByFetching;
            var isKnown = report.IsPlaceholder || (!report.Key.IsEmpty && _keys.Contains(report.Key.ToArray()));
            if (!isKnown) (_hasUntakenNews, _inventory) = (true, null);
            if (!report.Key.IsEmpty) AddKey(report.Key.ToArray());

            var isRepeated = _pending.Exists(
                known => known.Message == report.Message && known.Key.Length == report.Key.Length);
            if (!isRepeated && _pending.Count < PendingMax) _pending.Add(report);
        }
    }

    /// <summary>Returns the reports that were added since the last call.</summary>
    public List<RecordCorruptException> Take()
    {
        lock (_lock)
        {
            List<RecordCorruptException> taken = [.. _pending];
            _pending.Clear();
            _hasUntakenNews = false;
            return taken;
        }
    }

    /// <summary>Marks the replica as corrupt, and replaces <see cref="Keys"/> with what a repair has found.</summary>
    public void SetLost(IEnumerable<byte[]> keys, string problem)
    {
        var lost = NoKeys.ToBuilder();
        var bytes = 0L;
        foreach (var key in keys.TakeWhile(_ => bytes <= KeyBytesMax))
            if (lost.Add(key)) bytes += key.Length + KeyOverheadBytes;

        lock (_lock)
        {
            _problem ??= problem;
            (_keys, _keyBytes) = (lost.ToImmutable(), bytes);
            foreach (var report in _pending.Where(report => !report.Key.IsEmpty)) AddKey(report.Key.ToArray());
            _hasUnlistedKeys = _keyBytes > KeyBytesMax;
        }
    }

    /// <summary>Notes that no peer has supplied the listed keys, unless some were reported during the round.</summary>
    public void NoteUnavailable()
    {
        lock (_lock)
            if (!_hasUntakenNews) _unavailableKeys = _keys;
    }

    /// <summary>Whether no responsive peer has supplied the key.</summary>
    public bool IsUnavailable(byte[] key) => _unavailableKeys.Contains(key);

    public void NoteMended() => _isMended = true;

    /// <summary>Suspends reclamation until the log has been mended again.</summary>
    public void NoteFailedReclamation() => _isMended = false;

    public void RequireRebuild(string problem)
    {
        lock (_lock) (_problem, _needsRebuild) = (_problem ?? problem, true);
    }

    /// <summary>Marks the replica as intact, unless a report has not been taken yet.</summary>
    public bool TryClear()
    {
        lock (_lock)
        {
            if (_pending.Count > 0 || _needsRebuild) return false;

            (_problem, _isMended, _inventory) = (null, false, LossInventory.Empty);
            (_keys, _keyBytes, _hasUnlistedKeys) = (NoKeys, 0, false);
            _unavailableKeys = NoKeys;
            return true;
        }
    }

    private void AddKey(byte[] key)
    {
        if (_keys.Contains(key)) return;

        if (_keyBytes > KeyBytesMax) _hasUnlistedKeys = true;
        else (_keys, _keyBytes) = (_keys.Add(key), _keyBytes + key.Length + KeyOverheadBytes);
    }
}
