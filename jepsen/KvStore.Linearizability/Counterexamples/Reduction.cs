namespace KvStore.Linearizability.Counterexamples;

/// <summary>
/// Shrinks a violation to a few operations that contradict each other, and that no other operation reconciles.
/// </summary>
/// <remarks>
/// Simply deleting operations would invent violations, because a read is inexplicable once its write is gone. A subset
/// therefore keeps an observation only if it also has every write that could explain it, and drops the conditions of
/// operations with an unknown outcome. Any valid order of the whole history is then a valid order of the subset too, so
/// a subset without a valid order proves the violation.
/// </remarks>
internal sealed class Reduction
{
    private const int SourcesMax = 50, SubsetMax = 400;
    private static readonly int[] WindowSizes = [0, 10, 40, 160];
    private static readonly CheckOptions Limits = new() { StepsMax = 50_000, MemoryBytesMax = 64 << 20 };

    private readonly Operation _offending;
    private readonly ILookup<string, (Operation Writer, Value Value)> _writes;
    private readonly Dictionary<Operation, (Observation Observation, Operation[] Sources)[]> _observations =
        new(ReferenceEqualityComparer.Instance);

    private Reduction(List<Operation> related, Operation offending)
    {
        _offending = offending;
        _writes = related.Where(operation => operation.Outcome is not Outcome.Failed)
            .SelectMany(operation => operation.Writes(), (operation, write) => (operation, write))
            .ToLookup(each => each.write.Key, each => (each.operation, each.write.Value));
    }

    /// <summary>
    /// Returns a subset from which no operation can be removed, or null if a limited search finds none. The operations
    /// in the subset's violation are weakened copies, whose client is their index in the subset.
    /// </summary>
    /// <param name="related">The operations on the violation's keys, in call order. None may be an append.</param>
    /// <param name="likely">Operations that probably belong to the subset.</param>
    public static (List<Operation> Subset, Violation Violation)? Find(List<Operation> related, Operation offending,
        IEnumerable<Operation> likely)
    {
        var reduction = new Reduction(related, offending);
        List<Operation> start = [offending, .. likely];
        foreach (var size in WindowSizes)
        {
            var recent = related.Where(each => each.Outcome is Outcome.Completed && each.Call <= offending.Return);
            var subset = reduction.WithSources([.. start, .. recent.TakeLast(size)]);
            if (subset.Count > SubsetMax) break;
            if (reduction.Check(subset) is { } violation) return reduction.Shrink(subset, violation);
        }

        return null;
    }

    private List<Operation> WithSources(List<Operation> operations) =>
    [
        .. operations.Concat(operations.SelectMany(ObservationsOf).Where(each => each.Sources.Length <= SourcesMax)
            .SelectMany(each => each.Sources)).Distinct<Operation>(ReferenceEqualityComparer.Instance)
            .OrderBy(operation => operation.Call),
    ];

    // Removing the latest operations first keeps the write that replaced a value, instead of a later one.
    private (List<Operation>, Violation) Shrink(List<Operation> subset, Violation violation)
    {
        for (var index = subset.Count - 1; index >= 0; index--)
        {
            List<Operation> smaller = [.. subset[..index], .. subset[(index + 1)..]];
            if (Check(smaller) is { } remaining) (subset, violation) = (smaller, remaining);
        }

        return (subset, violation);
    }

    /// <summary>Returns the subset's violation, if it has one at the offending operation.</summary>
    private Violation? Check(List<Operation> subset)
    {
        var members = subset.ToHashSet<Operation>(ReferenceEqualityComparer.Instance);
        var weakened = subset.Select((operation, index) => Weaken(operation, index, members)).ToList();
        if (weakened.Contains(null)) return null;
        var violation = LinearizabilityChecker.Check(History.Of(weakened!), Limits).Violation;
        return violation is { CutShort: null } && ReferenceEquals(subset[violation.Operation.Client], _offending)
            ? violation : null;
    }

    /// <returns>Null if the outcome is unknown and both branches write, which no weaker operation covers.</returns>
    private Operation? Weaken(Operation operation, int client, HashSet<Operation> members)
    {
        var observations = ObservationsOf(operation);
        var kept = observations.Where(each => each.Sources.All(members.Contains)).ToList();
        if (operation.Outcome is Outcome.Completed && kept.Count == observations.Length)
            return operation with { Client = client };
        if (operation is { Outcome: Outcome.Unknown, Transaction: { } both }
            && Accesses.Writes(both.Then).Any() && Accesses.Writes(both.Else).Any())
            return null;

        KeyComparison[] conditions = [.. kept.Select(each => each.Observation).Where(each => each.IsEqual)
            .Select(each => new KeyComparison(each.Key, each.Value))];
        TransactionStep[] steps = [.. operation.Writes().Select(write =>
            write.Value.IsAbsent ? TransactionStep.Delete(write.Key) : TransactionStep.Put(write.Key, write.Value))];
        // The search is much faster on a key that no transaction uses.
        var weakened = (conditions, steps) switch
        {
            ([], [{ Kind: OperationKind.Put } put]) => Operation.Put(client, put.Key, put.Argument, operation.Call),
            ([], [var delete]) => Operation.Delete(client, delete.Key, operation.Call),
            _ => Operation.Transact(client, new Transaction(conditions, steps, []), operation.Call),
        };
        if (conditions.Length + steps.Length == 0) return weakened.Failed(operation.Call);
        return operation.Outcome is Outcome.Unknown ? weakened
            : weakened.Transaction is null ? weakened.Returned(operation.Return!.Value)
            : weakened.ReturnedResult(new TransactionResult(TransactionBranch.Then, new StepResult[steps.Length]),
                operation.Return!.Value);
    }

    private (Observation Observation, Operation[] Sources)[] ObservationsOf(Operation operation)
    {
        if (!_observations.TryGetValue(operation, out var found))
            _observations[operation] = found = [.. operation.Observations().Select(each => (each, Sources(each)))];
        return found;

        // Lists the writes that could be the last one before the observer. A write cannot be the last if another
        // candidate lies entirely between the two.
        Operation[] Sources(Observation observation)
        {
            var candidates = _writes[observation.Key]
                .Where(write => !observation.IsEqual || write.Value == observation.Value).Select(write => write.Writer)
                .Where(writer => !ReferenceEquals(writer, operation) && writer.Call <= operation.Return).ToList();
            var latest = candidates.Where(writer => Precedes(writer, operation.Call)).Select(writer => writer.Call)
                .DefaultIfEmpty(long.MinValue).Max();
            return [.. candidates.Where(writer => !Precedes(writer, latest))];
        }
    }

    private static bool Precedes(Operation operation, long time) =>
        operation.Outcome is Outcome.Completed && operation.Return < time;
}
