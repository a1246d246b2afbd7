using KvStore.Simulation.Running;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Simulation.CrossGroup;

/// <summary>
/// In each round, every client claims a key in its own range, provided that nobody has claimed a key in another range.
/// The transactions write different keys, so only their shared locks keep two claims from succeeding.
/// </summary>
internal sealed class WriteSkewWorkload(SimulationRun run, string name)
    : TeamWorkload<WriteSkewWorkload.Contest>(run, name)
{
    internal sealed class Contest(string label)
    {
        /// <summary>
        /// The current round. It advances as soon as a client sees that a key has been claimed in it.
        /// </summary>
        public int Round { get; set; }

        public List<KeyInterval> Spans(int round) =>
            [.. Steps.RangeLetters.Select(letter => KeyInterval.Under($"{letter}-{label}/{round}/"))];
    }

    protected override Contest NewTeam(string label) => new(label);

    protected override async Task StepAsync(CrossGroupCaller caller, Contest contest, int member)
    {
        var (round, random) = (contest.Round, caller.Random);
        var spans = contest.Spans(round);
        var transaction = new Transaction { Success = { Steps.Put(ClaimIn(spans[member]), "claimed") } };
        foreach (var other in spans.Where(span => span != spans[member]))
        {
            var compare = random.Chance(50) ? Steps.IsEmpty(other) : Steps.Holds(ClaimIn(other), null);
            transaction.Compares.Insert(random.Next(transaction.Compares.Count + 1), compare);
        }
        if (await caller.TransactAsync(transaction) is not null) contest.Round = Math.Max(contest.Round, round + 1);
    }

    protected override async Task ReadLastAsync(CrossGroupCaller caller, Contest contest)
    {
        var spans = Enumerable.Range(0, contest.Round).Select(contest.Spans).ToList();
        foreach (var rounds in spans.Chunk(50))
        {
            if (await caller.ReadAtomicallyAsync([.. rounds.SelectMany(round => round)]) is not { } state) continue;
            foreach (var round in rounds)
                if (round.Select(ClaimIn).Where(state.ContainsKey).ToList() is { Count: not 1 } claims)
                    Report($"the round of {round[0]} has {claims.Count} claims: {string.Join(", ", claims)}");
        }
    }

    private static string ClaimIn(KeyInterval span) => span.Start + "claim";
}
