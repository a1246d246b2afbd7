namespace KvStore.Linearizability.Lists;

/// <summary>
/// Uses the lists in a history to derive which operations committed, which versions they read, and the order of the
/// versions. It also reports the anomalies that can be found without a dependency graph.
/// </summary>
/// <remarks>
/// An operation of unknown outcome counts as committed if a committed operation observed one of its elements. Its
/// conditions and its other writes then count too. Otherwise it is treated as never having happened, which is a valid
/// outcome for such an operation.
/// </remarks>
internal sealed class ListObservations(IReadOnlyList<Operation> operations, VersionTable versions,
    AnomalyCollector findings)
{
    private readonly TransactionBranch?[] _committed = new TransactionBranch?[operations.Count];
    private readonly Queue<int> _pending = new();
    private readonly List<(int Reader, ListVersion Version)> _reads = [];
    private readonly List<ListStep> _steps = [];
    private readonly HashSet<ListVersion> _elementsOfList = [];

    /// <summary>The version that the current operation last read or wrote, for each key.</summary>
    private readonly Dictionary<ListKey, ListVersion> _current = [];

    /// <summary>
    /// The version of each key that each committed operation first read. Reads of an operation's own writes are
    /// excluded.
    /// </summary>
    public IReadOnlyList<(int Reader, ListVersion Version)> Reads => _reads;

    public bool IsCommitted(int operation) => _committed[operation] is not null;

    public bool IsCommitted(ListVersion version) =>
        version.Writer != ListVersion.NoOperation && _committed[version.Writer] == version.Branch;

    public void Collect(CancellationToken cancellation)
    {
        for (var index = 0; index < operations.Count; index++)
        {
            if (operations[index].Outcome == Outcome.Completed) Commit(index, ListStep.BranchTaken(operations[index]));
        }

        while (_pending.TryDequeue(out var index))
        {
            cancellation.ThrowIfCancellationRequested();
            _current.Clear();
            ListStep.Collect(operations[index], _committed[index]!.Value, _steps);
            foreach (var step in _steps)
            {
                var key = versions.GetOrAddKey(step.Key);
                if (step.Kind == OperationKind.Get) Read(index, key, step);
                else Write(index, key, step);
            }
        }

        foreach (var (reader, version) in _reads.Where(read => read.Version.IsIntermediate))
        {
            findings.Add(ListAnomalyKind.G1b, $"T2 read {version.Key} up to {version}, but T1 wrote that key again "
                + "before it committed.", version.Writer, reader);
        }
    }

    private void Commit(int index, TransactionBranch branch)
    {
        _committed[index] = branch;
        _pending.Enqueue(index);
    }

    private void Read(int index, ListKey key, ListStep step)
    {
        if (Trace(index, key, step) is not { } version) return;
        if (!_current.TryAdd(key, version))
        {
            if (_current[key] == version) return;
            findings.Add(ListAnomalyKind.InternalInconsistency,
                $"T1 read {version} at the end of {key} after it had read or written {_current[key]}.", index);
        }
        else if (version.Writer == index)
        {
            findings.Add(ListAnomalyKind.InternalInconsistency, $"T1 read {version} of {key} before writing it.",
                index);
        }
        else _reads.Add((index, version));
    }

    private void Write(int index, ListKey key, ListStep step)
    {
        var version = key.Find(step.LastElement)!;
        if (step.Kind == OperationKind.Put) Trace(index, key, step);
        if (_current.TryGetValue(key, out var previous) && previous != version)
        {
            previous.IsIntermediate |= previous.Writer == index;
            Link(index, previous, version);
        }

        _current[key] = version;
    }

    /// <summary>
    /// Records the order of a list's elements. Returns the list's version, or null if the list is invalid.
    /// </summary>
    private ListVersion? Trace(int index, ListKey key, ListStep step)
    {
        if (step.LastElement.IsEmpty) return key.Initial;
        if (key.Find(step.LastElement) is { } known && known.VerifiedText == step.Text) return known;
        _elementsOfList.Clear();
        ListVersion? prefix = null;
        foreach (var range in step.Text.AsSpan().Split(ListStep.Separator))
        {
            var element = step.Text.AsSpan(range);
            if (element.IsEmpty) continue;
            if (key.Find(element) is not { } version)
                return Reject(ListAnomalyKind.UnwrittenElement, key, $"T1 has element {element} in {key}.", index);
            if (!_elementsOfList.Add(version))
                return Reject(ListAnomalyKind.DuplicateElement, key, $"T1 has {version} twice in {key}.", index);
            if (!TryPlace(index, prefix, version)) return null;
            prefix = version;
        }

        prefix!.VerifiedText = step.Text;
        return prefix;
    }

    private bool TryPlace(int index, ListVersion? prefix, ListVersion version)
    {
        if (version.Witness != ListVersion.NoOperation)
        {
            if (version.Prefix == prefix) return true;
            Reject(ListAnomalyKind.IncompatibleOrder, version.Key, $"In {version.Key}, {version} follows "
                + $"{version.Prefix ?? version.Key.Initial} for T1, but {prefix ?? version.Key.Initial} for T2.",
                version.Witness, index);
            return false;
        }

        if (operations[version.Writer].Outcome == Outcome.Unknown && !IsCommitted(version.Writer))
            Commit(version.Writer, version.Branch);
        if (!IsCommitted(version))
        {
            Reject(ListAnomalyKind.G1a, version.Key,
                $"T2 has {version} in {version.Key}, but T1's write of it had no effect.", version.Writer, index);
            return false;
        }

        version.Witness = index;
        version.Prefix = prefix;
        if (prefix is not null || version.IsBlindAppend) Link(index, prefix ?? version.Key.Initial, version);
        return true;
    }

    private void Link(int index, ListVersion previous, ListVersion version)
    {
        var key = version.Key;
        if (previous.Next == version) return;
        if (previous.Next is { } rival)
        {
            if (rival.IsBlindAppend || version.IsBlindAppend)
            {
                Reject(ListAnomalyKind.IncompatibleOrder, key,
                    $"In {key}, {previous} is followed by {rival} for T1, but by {version} for T2.",
                    rival.Witness == ListVersion.NoOperation ? rival.Writer : rival.Witness, index);
            }
            else
            {
                Reject(ListAnomalyKind.LostUpdate, key, $"In {key}, T1 wrote {rival} and T2 wrote {version}, both "
                    + $"directly after {previous}.", rival.Writer, version.Writer);
            }
        }
        else if (version.Previous is { } other)
        {
            Reject(ListAnomalyKind.IncompatibleOrder, key,
                $"In {key}, T1 wrote {version} directly after both {other} and {previous}.", version.Writer);
        }
        else (previous.Next, version.Previous) = (version, previous);
    }

    private ListVersion? Reject(ListAnomalyKind kind, ListKey key, string reason, params int[] involved)
    {
        key.IsContradictory = true;
        findings.Add(kind, reason, involved);
        return null;
    }
}
