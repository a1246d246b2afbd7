namespace KvStore.Linearizability.Counterexamples;

/// <summary>Replays a valid order, and explains why one more operation cannot follow it.</summary>
internal sealed class Conflict
{
    private const int None = -1;
    private static readonly OperationText Text = new(lengthMax: 80);

    private readonly IReadOnlyList<Operation> _order;
    private readonly Operation _offending;
    private readonly Value[] _values;
    private readonly bool _meetsAllConditions;

    public Conflict(IReadOnlyList<Operation> order, Operation offending)
    {
        (_order, _offending) = (order, offending);
        var state = new Dictionary<string, Value>();
        foreach (var operation in order) operation.ApplyTo(state);
        // If the transaction's conditions selected the recorded branch, none of them is the contradiction.
        var skipped = offending.Transaction is { } transaction
            && transaction.BranchIn(state) == offending.TransactionResult!.Taken ? transaction.If.Count : 0;
        _meetsAllConditions = skipped == 0
            && offending is { Transaction.If.Count: > 1, TransactionResult.Taken: TransactionBranch.Else };
        Contradicted = offending.Observations().Skip(skipped).Where(each => !each.HoldsIn(state))
            .Cast<Observation?>().FirstOrDefault();

        _values = new Value[order.Count + 1];
        if (Contradicted is not { } observation) return;
        state.Clear();
        foreach (var (index, operation) in order.Index())
        {
            operation.ApplyTo(state);
            _values[index + 1] = state.GetValueOrDefault(observation.Key);
        }

        if (observation.IsEqual) Replacer = Array.LastIndexOf(_values, observation.Value);
        if (Replacer == None) return;
        Witness = Enumerable.Range(Replacer, order.Count - Replacer).FirstOrDefault(
            index => order[index].Outcome is Outcome.Completed && order[index].Return < offending.Call, None);
    }

    /// <summary>The observation that the order contradicts, or null if a transaction contradicts itself.</summary>
    public Observation? Contradicted { get; }

    /// <summary>The operations of the order that the explanation refers to.</summary>
    public IEnumerable<Operation> Cited => new[] { Replacer, Witness, _order.Count - 1 }
        .Where(index => index != None).Select(index => _order[index]);

    /// <summary>The index of the operation that last replaced the observed value.</summary>
    private int Replacer { get; } = None;

    /// <summary>The first index from <see cref="Replacer"/> on whose operation precedes the offending call.</summary>
    private int Witness { get; } = None;

    /// <summary>Returns the value of the contradicted key after the operation with this index in the order.</summary>
    public Value ValueAfter(int index) => _values[index + 1];

    /// <param name="original">The offending operation as the history has it.</param>
    /// <param name="writers">The operations that wrote the observed value or asked to.</param>
    /// <param name="hasAppends">Whether appends may have produced the value, although it has no writer.</param>
    public string Explain(Operation original, IReadOnlyList<Operation> writers, bool hasAppends)
    {
        var subject = $"The {NameOf(original.Kind)} of client {original.Client}";
        if (Contradicted is not { } observation) return $"{subject} returned a result that contradicts its own writes.";
        // An else branch does not show which of several conditions was false.
        if (_meetsAllConditions)
            return $"{subject} took its else branch, but all its conditions hold "
                + (_order.Count == 0 ? "at the start." : $"after step {_order.Count}.");
        var (key, value) = (Text.Format(observation.Key), Text.Format(observation.Value));
        var found = (observation.IsEqual, observation.Value.IsAbsent) switch
        {
            (true, true) => $"found {key} absent",
            (true, false) => $"found {key} = {value}",
            (false, true) => $"found that {key} existed",
            _ => $"found that {key} was not {value}",
        };
        if (Replacer != None) return $"{subject} {found}, but {WhyTooLate()}.";
        var state = _order.Count == 0
            ? "the key is absent at the start" : $"the key is {Text.Format(_values[^1])} after step {_order.Count}";
        var cause = observation.IsEqual ? WhyNeverWritten(writers, hasAppends) : "no other write can come between them";
        return $"{subject} {found}, but {state}, and {cause}.";
    }

    private string WhyTooLate()
    {
        var (step, after) = ($"step {Replacer + 1}", ValueAfter(Replacer));
        var change = after.IsAbsent ? $"{step} had deleted the key"
            : _values[Replacer].IsAbsent ? $"{step} had set the key to {Text.Format(after)}"
            : $"{step} had replaced that value with {Text.Format(after)}";
        return Witness == Replacer ? $"{change} and returned before this call began"
            : Witness != None ? $"{change} before step {Witness + 1}, which returned before this call began"
            : $"{change}, and placing this call before {step} would contradict another result";
    }

    private string WhyNeverWritten(IReadOnlyList<Operation> writers, bool hasAppends) =>
        hasAppends ? "no valid order of the writes produces the value that it found"
        : writers.Count == 0 ? "no operation wrote the value that it found"
        : writers.All(writer => writer.Outcome is Outcome.Failed)
            ? "the write of the value that it found was reported to have no effect"
        : writers.All(writer => writer.Outcome is Outcome.Failed || writer.Call > _offending.Return)
            ? "the write of the value that it found began only after this call had returned"
        : "no order lets it see the write of that value without contradicting another result";

    private static string NameOf(OperationKind kind) => kind switch
    {
        OperationKind.Get => "get",
        OperationKind.Delete => "delete",
        OperationKind.CompareAndSwap => "compare-and-swap",
        _ => "transaction",
    };
}
