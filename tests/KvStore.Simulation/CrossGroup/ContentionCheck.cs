using KvStore.Simulation.Clients;
using KvStore.Simulation.Running;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Simulation.CrossGroup;

/// <summary>
/// Checks for deadlock and starvation after all faults have ended. Several clients run transactions that write the same
/// keys in different orders, and all clients must finish within <c>TimeMax</c>. During faults a deadlock would go
/// unnoticed, because request deadlines resolve it.
/// </summary>
internal sealed class ContentionCheck(SimulationRun run)
{
    public const string Name = "no deadlock or starvation";

    private const int Clients = 8, TransactionsEach = 5;

    /// <summary>
    /// The time within which the clients must finish. The transactions need less than a second, and the rest allows for
    /// leader changes. With regions the limit is higher, because each transaction holds its first key for several round
    /// trips between regions.
    /// </summary>
    private TimeSpan TimeMax => TimeSpan.FromSeconds(run.Options.HasRegions ? 28 : 8);

    /// <summary>
    /// The clients' write timeout. Without regions it is null, which selects short random timeouts. With regions the
    /// clients use the SDK's default of 10 s, because a transaction waits for seconds behind other clients'
    /// transactions. A client that gave up sooner would never see a result and would only lengthen the queue.
    /// </summary>
    private TimeSpan? WriteTimeout => run.Options.HasRegions ? TimeSpan.FromSeconds(10) : null;

    public async Task RunAsync()
    {
        var writers = Task.WhenAll(Enumerable.Range(0, Clients).Select(WriteAsync));
        if (await Task.WhenAny(writers, run.Cluster.DelayAsync(TimeMax)) == writers) await writers;
        else
            run.Findings.Report(Name,
                $"{Clients} clients have not finished {TransactionsEach} transactions each on the same keys within "
                + $"{TimeMax.TotalSeconds} s without faults", SimulationVerdict.Stuck);
    }

    private async Task WriteAsync(int number)
    {
        var caller = new CrossGroupCaller(
            new SimulatedClient(run, run.NewHistoryNumber()) { WriteTimeout = WriteTimeout });
        var letters = Steps.RangeLetters;
        for (var done = 0; done < TransactionsEach && !run.IsHalted;)
        {
            var puts = letters.Select((_, i) => Steps.Put($"{letters[(number + i) % letters.Count]}-hot", "hot"));
            if (await caller.TransactAsync(new Transaction { Success = { puts } }) is not null) done++;
        }
    }
}
