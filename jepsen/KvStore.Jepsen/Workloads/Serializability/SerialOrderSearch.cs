using System.Collections.Immutable;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Workloads.Serializability;

/// <summary>
/// Searches for a strictly serial order of all calls in which <see cref="ModelTransaction"/> returns their results.
/// The search is depth first, and visits each combination of ordered calls and state once.
/// </summary>
/// <param name="hasUniqueCodes">Whether a unique index exists during the whole history.</param>
internal sealed class SerialOrderSearch(IEnumerable<GeneratedCall> history, bool hasUniqueCodes)
{
    private const int PositionsMax = 2_000_000, ShownCalls = 6;

    private readonly GeneratedCall[] _calls = [.. history.OrderBy(call => call.Began)];

    public (Verdict Verdict, string Text) Run(CancellationToken cancellationToken = default)
    {
        var furthest = Admit(new Position(new ModelState(), Candidates: [], Admitted: 0));
        var visited = new HashSet<(int Admitted, string Candidates, ModelState State)>();
        var path = new Stack<IEnumerator<Position>>([Enumerable.Repeat(furthest, 1).GetEnumerator()]);

        while (path.TryPeek(out var alternatives))
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (!alternatives.MoveNext())
            {
                path.Pop();
                continue;
            }

            var position = alternatives.Current;
            if (OrderedAt(position) == _calls.Length)
                return (Verdict.Linearizable, $"a strictly serial order explains all {_calls.Length} generated calls");
            if (!visited.Add((position.Admitted, string.Join(',', position.Candidates), position.State))) continue;
            if (visited.Count > PositionsMax) return (Verdict.Unknown, $"the search gave up. {Explain(furthest)}");

            if (OrderedAt(position) > OrderedAt(furthest)) furthest = position;
            path.Push(Successors(position).GetEnumerator());
        }

        return (Verdict.NotLinearizable, $"no strictly serial order explains the calls. {Explain(furthest)}");
    }

    /// <summary>Calls with an unknown outcome count as ordered, because they need not take effect.</summary>
    private int OrderedAt(Position position) =>
        position.Admitted - position.Candidates.Count(call => !_calls[call].IsUnknown);

    private long EndOf(int call) => _calls[call].IsUnknown ? long.MaxValue : _calls[call].Ended;

    private IEnumerable<Position> Successors(Position position)
    {
        List<Position> writes = [];
        var outcomes = from call in position.Candidates.OrderBy(EndOf)
                       from state in new ModelTransaction(position.State, _calls[call], hasUniqueCodes).Outcomes()
                       select (call, state);
        foreach (var (call, state) in outcomes)
        {
            var next = new Position(state, [.. position.Candidates.Except([call])], position.Admitted)
            {
                Order = position.Order.Push(call),
            };

            // A call that writes in no state loses nothing by coming first, so the alternatives need no search.
            if (IsReadOnly(_calls[call])) return [Admit(next)];
            if (!_calls[call].IsUnknown || state != position.State) writes.Add(next);
        }

        return writes.Select(Admit).Concat(position.State.Expiries().Select(state => position with { State = state }));
    }

    private static bool IsReadOnly(GeneratedCall call) => call.Refusal is not null || call.Steps.TrueForAll(IsRead);

    private static bool IsRead(Step step) => step is Step.Branch branch
        ? branch.Then.Concat(branch.Else).All(IsRead)
        : step is Step.Get or Step.Scan or Step.Count or Step.Query;

    /// <summary>Adds the calls that began before any candidate had ended, so that they too may come next.</summary>
    private Position Admit(Position position)
    {
        var candidates = position.Candidates.ToList();
        var next = position.Admitted;
        while (next < _calls.Length && candidates.TrueForAll(call => _calls[next].Began <= EndOf(call)))
            candidates.Add(next++);

        return position with { Candidates = candidates, Admitted = next };
    }

    private string Explain(Position position)
    {
        List<string> lines =
        [
            "The longest order ends with these calls:",
            .. position.Order.Take(ShownCalls).Reverse().Select(call => $"  {_calls[call]}"),
            $"Its state is:\n{position.State}\nThese calls could come next:",
        ];

        foreach (var call in position.Candidates.OrderBy(EndOf))
        {
            var model = new ModelTransaction(position.State, _calls[call], hasUniqueCodes);
            lines.Add($"  {_calls[call]}");
            if (model.Run() is null) lines.Add($"    but in the model, {model.Mismatch}");
        }

        return string.Join('\n', lines);
    }

    /// <summary>The first <c>Admitted</c> calls have been ordered, except for the candidates.</summary>
    private sealed record Position(ModelState State, List<int> Candidates, int Admitted)
    {
        public ImmutableStack<int> Order { get; init; } = [];
    }
}
