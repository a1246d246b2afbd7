namespace KvStore.Linearizability.Counterexamples;

/// <summary>An operation in a valid order.</summary>
/// <param name="Number">The operation's position in the order, from 1.</param>
/// <param name="ValueAfter">The value that <see cref="Counterexample.Key"/> has after the operation.</param>
public sealed record OrderStep(Operation Operation, int Number, Value ValueAfter);

/// <summary>The few operations that a reader needs in order to understand a violation.</summary>
public sealed record Counterexample
{
    private const int WritersMax = 5, LastStepsMax = 5, NeighboursMax = 8;

    /// <summary>The operation that cannot be placed.</summary>
    public required Operation Offending { get; init; }

    /// <summary>All operations of the counterexample, in call order.</summary>
    public required IReadOnlyList<Operation> Operations { get; init; }

    /// <summary>
    /// The longest valid order. Unless <see cref="IsMinimal"/>, these are steps of the order of the whole history, and
    /// their numbers have gaps.
    /// </summary>
    public IReadOnlyList<OrderStep> Order { get; init; } = [];

    /// <summary>The operations that wrote the contradicted value, or that asked to.</summary>
    public IReadOnlyList<Operation> Writers { get; init; } = [];

    /// <summary>The key on which the offending operation contradicts the order, if there is one.</summary>
    public string? Key { get; init; }

    /// <summary>One sentence on why the offending operation cannot follow the order.</summary>
    public required string Reason { get; init; }

    /// <summary>
    /// Whether the operations prove the violation by themselves, and the search could remove none of them. Otherwise
    /// they are an excerpt of the history.
    /// </summary>
    public bool IsMinimal { get; init; }

    /// <summary>Finds the counterexample of a violation, with a bounded number of searches.</summary>
    public static Counterexample Of(Violation violation, History history)
    {
        ArgumentNullException.ThrowIfNull(violation);
        ArgumentNullException.ThrowIfNull(history);
        var offending = violation.Operation;
        var related = history.On(violation.Keys).OrderBy(operation => operation.Call).ToList();
        var hasAppends = related.Exists(operation => operation.Kind is OperationKind.Append);
        List<Operation> order = [.. violation.LongestPrefix.Select(step => step.Operation)];
        var conflict = violation.CutShort is null ? new Conflict(order, offending) : null;
        if (!hasAppends && Reduction.Find(related, offending, conflict?.Cited ?? []) is var (subset, reduced))
        {
            List<Operation> weakened = [.. reduced.LongestPrefix.Select(step => step.Operation)];
            return Explain(new Conflict(weakened, reduced.Operation), [.. weakened.Select(each => subset[each.Client])],
                subset) with { IsMinimal = true };
        }

        var neighbours = violation.Neighbours.OrderBy(operation => operation.Call).TakeLast(NeighboursMax);
        if (conflict is not null)
            return Explain(conflict, order, [.. conflict.Cited, .. order.TakeLast(LastStepsMax), .. neighbours]);
        return new Counterexample
        {
            Offending = offending,
            Operations = [.. neighbours.Append(offending).OrderBy(operation => operation.Call)],
            Reason = $"No valid order includes the operation of client {offending.Client}, but the search reached a "
                + "limit before it had found the order of the earlier operations.",
        };

        Counterexample Explain(Conflict found, List<Operation> steps, List<Operation> shown)
        {
            var writers = found.Contradicted is { IsEqual: true } seen
                ? related.FindAll(each => !ReferenceEquals(each, offending)
                    && each.Writes().Contains((seen.Key, seen.Value)))
                : [];
            var members = shown.Append(offending).ToHashSet<Operation>(ReferenceEqualityComparer.Instance);
            // A write that failed or came too late is no part of the proof, but it shows where the value came from.
            if (found.Contradicted is { Value.IsAbsent: false } && !writers.Exists(members.Contains))
                members.UnionWith(writers.OrderBy(each => each.Call <= offending.Return).TakeLast(WritersMax));
            return new Counterexample
            {
                Offending = offending,
                Operations = related.FindAll(members.Contains),
                Order = [.. steps.Index().Where(step => members.Contains(step.Item))
                    .Select(step => new OrderStep(step.Item, step.Index + 1, found.ValueAfter(step.Index)))],
                Writers = writers.FindAll(members.Contains),
                Key = found.Contradicted?.Key,
                Reason = found.Explain(offending, writers, hasAppends),
            };
        }
    }
}
