namespace KvStore.Linearizability.Lists;

/// <summary>Maps each element to the operation that wrote it or tried to write it.</summary>
internal sealed class VersionTable
{
    private readonly IReadOnlyList<Operation> _operations;
    private readonly Dictionary<string, ListKey> _keys = new(StringComparer.Ordinal);
    private readonly List<ListVersion> _all = [];

    public VersionTable(IReadOnlyList<Operation> operations)
    {
        _operations = operations;
        List<ListStep> steps = [];
        for (var index = 0; index < operations.Count && Obstacle is null; index++)
        {
            Register(index, TransactionBranch.Then, steps);
            Register(index, TransactionBranch.Else, steps);
        }
    }

    /// <summary>Why elements cannot be traced to their writers, or null if they can.</summary>
    public string? Obstacle { get; private set; }

    public IReadOnlyList<ListVersion> All => _all;

    public IEnumerable<ListKey> Keys => _keys.Values;

    public ListKey GetOrAddKey(string name)
    {
        if (_keys.TryGetValue(name, out var key)) return key;
        key = _keys[name] = new ListKey(name, _all.Count);
        _all.Add(key.Initial);
        return key;
    }

    private void Register(int index, TransactionBranch branch, List<ListStep> steps)
    {
        var operation = _operations[index];
        var isPossible = MayTakeEffect(operation, branch);
        ListStep.Collect(operation, branch, steps);
        foreach (var step in steps)
        {
            if (step.Kind == OperationKind.Get) continue;
            var key = GetOrAddKey(step.Key);
            if (step.LastElement.IsEmpty)
            {
                if (isPossible) Obstacle ??= $"{key} is deleted or written without an element by {operation}";
                continue;
            }

            var version = key.Find(step.LastElement);
            if (version is null) version = Add(key, step.LastElement.ToString());
            else if (!isPossible) continue;
            else if (MayTakeEffect(_operations[version.Writer], version.Branch))
                Obstacle ??= $"{version} of {key} is written by both {_operations[version.Writer]} and {operation}";
            version.Writer = index;
            version.Branch = branch;
            version.IsBlindAppend = step.Kind == OperationKind.Append;
            if (version.IsBlindAppend && isPossible && step.Text.AsSpan().Count(ListStep.Separator) != 1)
                Obstacle ??= $"an append must add one element and one comma, unlike {operation}";
        }
    }

    private ListVersion Add(ListKey key, string element)
    {
        var version = key.Versions[element] = new ListVersion(_all.Count, key, element);
        _all.Add(version);
        return version;
    }

    private static bool MayTakeEffect(Operation operation, TransactionBranch branch) =>
        operation.Outcome == Outcome.Unknown
            || (operation.Outcome == Outcome.Completed && ListStep.BranchTaken(operation) == branch);
}
