using KvStore.Node;
using KvStore.Raft;
using KvStore.Simulation.Clients;
using KvStore.Simulation.Running;
using KvStore.Simulation.World;
using KvStore.StateMachine.Commands;

namespace KvStore.Simulation.Workloads;

/// <summary>
/// Writes keys with a TTL and cuts the power of all nodes, while one wall clock may be hours wrong. After the restart,
/// no read may return a key whose deadline passed during the outage, and no other key may expire early.
/// </summary>
internal sealed class DowntimeWorkload(SimulationRun run) : IWorkload
{
    private const int KeysPerRound = 12;

    /// <summary>The precision with which downtime is counted, and the time that a change of a clock needs.</summary>
    private static readonly TimeSpan Slack = TimeSpan.FromMilliseconds(500);

    private static readonly TimeSpan OutageMax = TimeSpan.FromSeconds(6), ClockErrorMax = TimeSpan.FromHours(3);

    private bool _hasClient;
    private int _numbers;

    public string Name => "downtime";

    public FaultSource Faults => FaultSource.Workload;

    private MonotonicTime Now => run.Cluster.Clock.Now;

    /// <summary>
    /// The final healing connects only a bare majority at first. If one of its clocks is behind, no majority agrees
    /// that any time has passed.
    /// </summary>
    private bool MayLackAgreement => run.IsOver && run.Cluster.Nodes.Any(node => node.WallClockError < TimeSpan.Zero);

    /// <summary>A key whose deadline lies between the two times.</summary>
    private sealed record Token(string Key, MonotonicTime Earliest, MonotonicTime Latest);

    public async Task RunAsync(SimulatedClient client)
    {
        if (_hasClient) return;
        _hasClient = true;

        while (!client.IsOver && !run.IsHalted)
        {
            await run.Cluster.DelayAsync(Slack);
            var tokens = await WriteAsync(client);
            var restart = await InterruptAsync(client.Random);
            foreach (var token in tokens) await CheckAsync(client, token, restart);
        }
    }

    public Task ReadAllAsync(SimulatedClient client) => Task.CompletedTask;

    public void Finish()
    {
    }

    private async Task<List<Token>> WriteAsync(SimulatedClient client)
    {
        List<Token> tokens = [];
        for (var i = 0; i < KeysPerRound; i++)
        {
            var key = $"{(char)('a' + client.Random.Next(26))}-token-{_numbers++}";
            var put = VirtualBatch.Put(key, "valid");
            put.Put.TtlMs = (ulong)client.Random.Between(1000, 12_000);

            var timeToLive = TimeSpan.FromMilliseconds((long)put.Put.TtlMs);
            var sent = Now;
            if (await client.WriteAsync(key, put) is { IsDone: true, Result.Status: CommandStatus.Ok })
                tokens.Add(new Token(key, sent + timeToLive, Now + timeToLive));
        }

        return tokens;
    }

    /// <summary>Returns the time of the restart, at which another node's clock may be the wrong one.</summary>
    private async Task<MonotonicTime> InterruptAsync(VirtualRandom random)
    {
        // Nobody would restart the nodes after the final healing.
        if (run.IsOver) return Now;

        var nodes = run.Cluster.Up.ToList();
        foreach (var node in nodes) run.Machines.CutPower(node);
        await run.Cluster.DelayAsync(random.Between(Slack, OutageMax));

        // The final healing has already restarted the nodes, with the clocks of the previous round.
        if (run.IsOver) return Now;

        foreach (var node in nodes) node.WallClockError = TimeSpan.Zero;
        if (random.Chance(75))
        {
            var wrong = random.Pick(nodes);
            wrong.WallClockError = random.Between(-ClockErrorMax, ClockErrorMax);
            run.Cluster.Trace.Line(() => $"the wall clock of node {wrong.Id} is off by {wrong.WallClockError}");
        }

        foreach (var node in nodes) run.Machines.Start(node);
        return Now;
    }

    private async Task CheckAsync(SimulatedClient client, Token token, MonotonicTime restart)
    {
        var consistency = client.Random.Chance(50) ? ReadConsistency.Linearizable : ReadConsistency.Follower;
        if (await client.ReadAsync(token.Key, consistency) is not { } answer) return;

        var isDead = token.Latest + Slack < restart;
        if (isDead) run.Count("keys that expired during downtime");
        if (isDead && answer.Value is not null && MayLackAgreement)
            run.Count("overdue keys kept by a bare majority with a clock that is behind");
        else if (isDead && answer.Value is not null)
            run.Findings.Report(Name, $"{token.Key} was read, although it had expired before the restart");
        if (Now < token.Earliest && answer.Value is null)
            run.Findings.Report(Name, $"{token.Key} expired {(token.Earliest - Now).TotalMilliseconds} ms early");
    }
}
