using Google.Protobuf;
using KvStore.Simulation.Clients;
using KvStore.Simulation.Running;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Simulation.Workloads;

/// <summary>
/// Clients open sessions, write once or twice and disappear. Their sessions must expire identically on all replicas,
/// also when several expire together after a period without a leader.
/// </summary>
internal sealed class AbandonedSessions(SimulationRun run) : IWorkload
{
    private static readonly TimeSpan RestMax = TimeSpan.FromSeconds(2);

    public string Name => "sessions";

    public async Task RunAsync(SimulatedClient client)
    {
        while (!client.IsOver)
        {
            var visitor = new SimulatedClient(run, run.NewHistoryNumber());
            for (var writes = 1 + client.Random.Next(2); writes > 0 && !client.IsOver; writes--)
            {
                await visitor.WriteAsync("s",
                    new Command
                    {
                        Put = new Put
                        {
                            Key = ByteString.CopyFromUtf8("s"), Value = ByteString.CopyFromUtf8("visited"),
                        },
                    });
                await run.Cluster.DelayAsync(client.Random.Between(TimeSpan.Zero, RestMax / 4));
            }
        }
    }

    /// <summary>No final read is needed, because the state hash of the replicas covers the sessions.</summary>
    public Task ReadAllAsync(SimulatedClient client) => Task.CompletedTask;

    public void Finish()
    {
    }
}
