using KvStore.Linearizability;
using KvStore.Linearizability.Lists;
using KvStore.Simulation.Clients;
using KvStore.Simulation.Running;
using LoggedTransaction = KvStore.StateMachine.Protos.Commands.Transaction;

namespace KvStore.Simulation.CrossGroup;

/// <summary>
/// Runs transactions that read lists in different ranges and append to some of them, mixed with snapshots, plain gets,
/// and plain puts that reset a list. The dependency graph of the history, including its real-time edges, must have no
/// cycle.
/// </summary>
internal sealed class ListAppendWorkload(SimulationRun run, string name) : TeamWorkload<string[]>(run, name)
{
    public const string Check = "list-append";

    private const int ListsPerRange = 3;

    private readonly List<Operation> _history = [];
    private long _elements;

    public override void Finish()
    {
        if (ListAppendChecker.Check(History.Of(_history)) is { Verdict: not Verdict.Linearizable } result)
            Run.Findings.Report(Check, result.ToString());
    }

    protected override string[] NewTeam(string label) =>
    [
        .. from letter in Steps.RangeLetters
           from number in Enumerable.Range(0, ListsPerRange)
           select $"{letter}-{label}/{number}",
    ];

    protected override async Task StepAsync(CrossGroupCaller caller, string[] lists, int member)
    {
        var random = caller.Random;
        var keys = Enumerable.Range(0, 2 + random.Next(2)).Select(_ => random.Pick(lists)).Distinct().ToList();
        await (random.Next(10) switch
        {
            0 => PutAsync(caller, keys[0]),
            1 => ReadSnapshotAsync(caller, keys),
            _ => AppendAsync(caller, keys),
        });
        // Read immediately after the response, when the other groups have not yet applied their parts of the commit.
        await GetAsync(caller, keys[^1]);
    }

    protected override async Task ReadLastAsync(CrossGroupCaller caller, string[] lists)
    {
        foreach (var key in lists) await GetAsync(caller, key);
    }

    private async Task<ReadAnswer?> GetAsync(CrossGroupCaller caller, string key)
    {
        // Let the clock advance first. If this get began at the same instant as the previous operation ended, the
        // checker would treat the two operations as concurrent.
        await Run.Cluster.DelayAsync(TimeSpan.FromMicroseconds(1));
        var operation = Operation.Get(caller.Client.HistoryNumber, key, caller.Client.Time);
        if (await caller.GetAsync(key) is not { } read) return null;
        _history.Add(operation.ReturnedValue(ListIn(read.Value), caller.Client.Time));
        return read;
    }

    private async Task PutAsync(CrossGroupCaller caller, string key)
    {
        var (client, list) = (caller.Client, $"{++_elements}");
        var operation = Operation.Put(client.HistoryNumber, key, list, client.Time);
        if (await caller.PutAsync(key, list)) _history.Add(operation.Returned(client.Time));
        else Abandon(client, operation);
    }

    private async Task ReadSnapshotAsync(CrossGroupCaller caller, List<string> keys)
    {
        var client = caller.Client;
        var operation = Operation.Transact(client.HistoryNumber,
            new Transaction([], [.. keys.Select(TransactionStep.Get)], []), client.Time);
        if (await caller.ReadSnapshotAsync([.. keys.Select(KeyInterval.Of)]) is not { } state) return;
        var results = keys.ConvertAll(key => new StepResult(ValueIn(state.GetValueOrDefault(key))));
        _history.Add(operation.ReturnedResult(new TransactionResult(TransactionBranch.Then, results), client.Time));
    }

    private async Task AppendAsync(CrossGroupCaller caller, List<string> keys)
    {
        var (client, request) = (caller.Client, new LoggedTransaction());
        var (conditions, steps) = (new List<KeyComparison>(), new List<TransactionStep>());
        foreach (var key in keys)
        {
            if (key != keys[0] && caller.Random.Chance(25))
            {
                request.Success.Add(Steps.Get(key));
                steps.Add(TransactionStep.Get(key));
                continue;
            }
            if (await GetAsync(caller, key) is not { } read) return;
            request.Compares.Add(
                caller.Random.Chance(50) ? Steps.Holds(key, read.Value) : Steps.Unchanged(key, read.Revision));
            conditions.Add(new KeyComparison(key, ValueIn(read.Value)));
            if (key != keys[0] && caller.Random.Chance(30)) continue;
            var list = ListIn(read.Value) is { } before ? $"{before},{++_elements}" : $"{++_elements}";
            request.Success.Add(Steps.Put(key, list));
            steps.Add(TransactionStep.Put(key, list));
        }
        var operation = Operation.Transact(client.HistoryNumber, new Transaction(conditions, steps, []), client.Time);
        var (response, knowledge) = await caller.SendAsync(request);
        if (knowledge == WriteKnowledge.Unknown) Abandon(client, operation);
        else if (response is not { Succeeded: true }) _history.Add(operation.Failed(client.Time));
        else
        {
            var results = response.Results.Select(result => result.Get is { } get
                ? new StepResult(ValueIn(get.Kvs.FirstOrDefault()?.Value.ToStringUtf8())) : default);
            _history.Add(
                operation.ReturnedResult(new TransactionResult(TransactionBranch.Then, [.. results]), client.Time));
        }
    }

    private void Abandon(SimulatedClient client, Operation operation)
    {
        _history.Add(operation.Abandoned(client.Time));
        client.GoOnUnderNewNumber();
    }

    private static string? ListIn(string? stored) => stored is null ? null : ValueTag.PayloadOf(stored);

    private static Value ValueIn(string? stored) => ListIn(stored) is { } list ? Value.Of(list) : Value.Absent;
}
