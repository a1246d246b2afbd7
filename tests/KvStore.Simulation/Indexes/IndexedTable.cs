using KvStore.Linearizability.Indexes;
using KvStore.Simulation.Checks;
using KvStore.Simulation.CrossGroup;

namespace KvStore.Simulation.Indexes;

/// <summary>The records under one prefix, and what the clients know about them.</summary>
internal sealed class IndexedTable(Findings findings, string prefix, params IReadOnlyList<ModelIndex> indexes)
{
    public const string Check = "indexes";

    /// <summary>
    /// For each write, whether it was applied, or null if its client does not know. The list is indexed by the write's
    /// stamp, a serial number that starts at 0.
    /// </summary>
    private readonly List<bool?> _isApplied = [];

    public string Prefix => prefix;

    public KeyInterval Keys => KeyInterval.Under(prefix);

    public IReadOnlyList<ModelIndex> Indexes => indexes;

    /// <summary>Whether the unique index on names has become ready. It is never dropped afterwards.</summary>
    public bool HasNames { get; set; }

    /// <summary>
    /// Whether the two records that <c>TableWriter</c> uses to swap unique names are known to exist. It is set when the
    /// first swap is acknowledged.
    /// </summary>
    public bool HasPair { get; set; }

    public long NewStamp()
    {
        _isApplied.Add(null);
        return _isApplied.Count - 1;
    }

    public void Record(long stamp, bool isApplied) => _isApplied[(int)stamp] = isApplied;

    public void Report(string? violation)
    {
        if (violation is not null) findings.Report(Check, $"under {prefix}: {violation}");
    }

    /// <summary>Checks that every acknowledged write was stored exactly once, and that no refused write was.</summary>
    public void CheckWrites(IEnumerable<CommittedWrite> log)
    {
        var stored = log.Where(write => Keys.Contains(write.Key))
            .ToLookup(write => ModelDocuments.StampOf(write.Value));
        foreach (var (stamp, isApplied) in _isApplied.Index())
        {
            var writes = stored[stamp].ToList();
            var outcome = isApplied switch { true => "applied", false => "refused", null => "unknown" };
            if (writes.DistinctBy(write => write.Key).Count() < writes.Count || isApplied == (writes.Count == 0))
                Report($"write {stamp} has the outcome {outcome}, but was stored as [{string.Join(", ", writes)}]");
        }
    }
}
