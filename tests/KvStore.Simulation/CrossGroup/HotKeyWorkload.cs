using System.Globalization;
using Google.Protobuf;
using KvStore.Node.Transactions.Turns;
using KvStore.Simulation.Checks;
using KvStore.Simulation.Clients;
using KvStore.Simulation.Running;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Simulation.CrossGroup;

/// <summary>
/// Each team of clients increments three contended counters, two of which share a range. A transaction increments the
/// first counter and one of the other two, so the first must always equal the sum of the others. Some transactions
/// increment without reading. The rest read the counters first, as the SDK does, while holding a reservation or a turn
/// in the leader's queue for the key. Every counter must be linearizable.
/// </summary>
internal sealed class HotKeyWorkload(SimulationRun run, string name) : TeamWorkload<CounterCheck[]>(run, name)
{
    private readonly Dictionary<string, long> _last = [];

    public override void Finish()
    {
        foreach (var counter in Teams.SelectMany(team => team))
            counter.Finish(_last.TryGetValue(counter.Key, out var value) ? value : null);
    }

    protected override CounterCheck[] NewTeam(string label) =>
    [
        new($"k-{label}/total", Run.Findings), new($"k-{label}/near", Run.Findings),
        new($"c-{label}/far", Run.Findings),
    ];

    protected override Task StepAsync(CrossGroupCaller caller, CounterCheck[] counters, int member)
    {
        CounterCheck[] pair = [counters[0], counters[1 + caller.Random.Next(2)]];
        var kind = caller.Random.Next(14);
        if (kind < 10 && caller.Random.Chance(50)) Array.Reverse(pair);
        return kind switch
        {
            0 => AuditAsync(caller, counters),
            < 3 => ReserveAsync(caller, pair),
            >= 10 => TakeTurnAsync(caller, pair),
            _ => CommitAsync(caller, pair, new Transaction { Success = { pair.Select(each => Add(each.Key)) } }),
        };
    }

    protected override async Task ReadLastAsync(CrossGroupCaller caller, CounterCheck[] counters)
    {
        if (await AuditAsync(caller, counters) is not { } values) return;
        foreach (var (counter, value) in counters.Zip(values)) _last[counter.Key] = value;
    }

    private async Task<List<long>?> AuditAsync(CrossGroupCaller caller, CounterCheck[] counters)
    {
        var called = caller.Client.Time;
        if (await caller.ReadSnapshotAsync([.. counters.Select(each => KeyInterval.Of(each.Key))]) is not { } state)
            return null;
        var values = counters.Select(each => NumberIn(state.GetValueOrDefault(each.Key))).ToList();
        foreach (var (counter, value) in counters.Zip(values)) counter.Read(called, caller.Client.Time, value);
        if (values[0] != values[1] + values[2])
            Report($"\"{counters[0].Key}\" is {values[0]}, but the other counters are {values[1]} and {values[2]}");
        return values;
    }

    private async Task ReserveAsync(CrossGroupCaller caller, CounterCheck[] pair) => await UpdateAsync(caller, pair,
        new Transaction { Reservation = await caller.ReserveAsync(pair.Select(each => each.Key)) }, turn: null);

    private async Task TakeTurnAsync(CrossGroupCaller caller, CounterCheck[] pair)
    {
        var turn = await caller.TakeTurnAsync([.. pair.Select(each => each.Key)]);
        if (turn is { PendingValues.Count: > 0 }) Run.Count("turns with pending values");
        await UpdateAsync(caller, pair, new Transaction { Turn = turn?.Turn ?? 0 }, turn);
    }

    private async Task UpdateAsync(CrossGroupCaller caller, CounterCheck[] pair, Transaction transaction,
        HotKeyAccessGrant? turn)
    {
        foreach (var key in pair.Select(each => each.Key))
        {
            var value = turn?.PendingValues.GetValueOrDefault(Steps.Bytes(key))?.ToStringUtf8();
            if (value is null)
            {
                if (await caller.GetAsync(key) is not { } read) return;
                value = read.Value;
            }
            transaction.Compares.Add(Steps.Holds(key, value));
            transaction.Success.Add(Steps.Put(key, (NumberIn(value) + 1).ToString(CultureInfo.InvariantCulture)));
        }
        await CommitAsync(caller, pair, transaction);
    }

    /// <summary>
    /// Commits a transaction on a pair of counters. Its values get no <see cref="ValueTag"/>, because they must remain
    /// integers that the nodes can increment.
    /// </summary>
    private async Task CommitAsync(CrossGroupCaller caller, CounterCheck[] pair, Transaction transaction)
    {
        var called = caller.Client.Time;
        transaction.AcrossRanges = true;
        var outcome = await caller.WriteAsync(pair[0].Key, new Command { Transaction = transaction }, null);
        if (outcome.Knowledge == WriteKnowledge.Unknown) Array.ForEach(pair, counter => counter.Unknown());
        if (!outcome.IsDone) return;
        var response = TransactionResponse.Parser.ParseFrom(outcome.Result.Response);
        if (response.Succeeded) Run.Count(transaction.Compares.Count == 0 ? "blind increments" : "turns on hot keys");
        foreach (var (counter, result) in pair.Zip(response.Results))
            counter.Incremented(called, caller.Client.Time, NumberIn(result.Put.Previous?.Value.ToStringUtf8()) + 1);
    }

    private static TransactionOperation Add(string key) =>
        new() { Put = new TransactionPut { Key = ByteString.CopyFromUtf8(key), Increment = 1, ReturnPrevious = true } };

    private static long NumberIn(string? value) => value is null ? 0 : long.Parse(value, CultureInfo.InvariantCulture);
}
