namespace KvStore.Linearizability.Anomalies;

/// <summary>
/// Maps values to the operations that wrote them. A key is traceable if each of its values was written only once and
/// the key was never deleted or appended to. A value then identifies its writer. Other keys are ignored.
/// </summary>
internal sealed class ValueOrigins
{
    public enum WriteStatus { Left, Replaced, Failed }

    public readonly record struct Origin(ReadWriteSet Writer, WriteStatus Fate);

    private readonly Dictionary<(string Key, Value Value), Origin> _origins = [];
    private readonly HashSet<string> _untraceable = [];

    private ValueOrigins()
    {
    }

    /// <summary>The read and write sets of the operations that completed or whose writes were observed.</summary>
    public List<ReadWriteSet> Committed { get; } = [];

    public static ValueOrigins Of(IEnumerable<Operation> operations)
    {
        var versions = new ValueOrigins();
        var inDoubt = new List<ReadWriteSet>();
        foreach (var operation in operations)
        {
            if (operation.Kind == OperationKind.Append) versions._untraceable.Add(operation.Key);
            if (operation.Outcome == Outcome.Completed) versions.Take(ReadWriteSet.Of(operation), WriteStatus.Left);
            else
            {
                var possible = operation.Transaction is null
                    ? [ReadWriteSet.Of(operation)]
                    : new[] { ReadWriteSet.Of(operation, TransactionBranch.Then),
                        ReadWriteSet.Of(operation, TransactionBranch.Else) };
                foreach (var footprint in possible)
                    versions.Note(footprint, operation.Outcome == Outcome.Failed
                        ? WriteStatus.Failed : WriteStatus.Left);
                if (operation.Outcome == Outcome.Unknown) inDoubt.AddRange(possible);
            }
        }
        var seen = versions.Committed.SelectMany(f => f.Reads).Select(r => (r.Key, r.Value)).ToHashSet();
        versions.Committed.AddRange(
            inDoubt.Where(f => f.Writes.Any(w => !w.Value.IsAbsent && seen.Contains((w.Key, w.Value)))));
        return versions;
    }

    public bool IsTraceable(string key) => !_untraceable.Contains(key);

    public bool TryFind(string key, Value value, out Origin origin)
    {
        origin = default;
        return IsTraceable(key) && _origins.TryGetValue((key, value), out origin);
    }

    private void Take(ReadWriteSet footprint, WriteStatus fate)
    {
        Committed.Add(footprint);
        Note(footprint, fate);
    }

    private void Note(ReadWriteSet footprint, WriteStatus fate)
    {
        foreach (var (key, value) in footprint.Writes) Note(key, value, new Origin(footprint, fate));
        foreach (var (key, value) in footprint.Replaced)
            Note(key, value, new Origin(footprint, fate == WriteStatus.Failed ? fate : WriteStatus.Replaced));
    }

    private void Note(string key, Value value, Origin origin)
    {
        if (value.IsAbsent || !_origins.TryAdd((key, value), origin)) _untraceable.Add(key);
    }
}
