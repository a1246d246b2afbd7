using Google.Protobuf;
using KvStore.Node;
using KvStore.Simulation.Clients;
using KvStore.Simulation.Running;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Simulation.Workloads;

/// <summary>
/// Clients bulk-load new keys that may span ranges. If a result reports n loaded keys, exactly the first n keys must
/// exist, both immediately and after the faults.
/// </summary>
internal sealed class LoadWorkload(SimulationRun run) : IWorkload
{
    private const int KeysMax = 6, LoadsCheckedAgain = 20;
    private static readonly string[] Prefixes = ["al/", "bl/", "hl/", "pl/", "xl/"];

    private readonly List<(string[] Keys, long Applied)> _loads = [];
    private long _sent;

    public string Name => "load";

    public async Task RunAsync(SimulatedClient client)
    {
        while (!client.IsOver)
        {
            var (number, first) = (++_sent, client.Random.Next(Prefixes.Length));
            string[] keys = [.. Enumerable.Range(0, 1 + client.Random.Next(KeysMax))
                .Select(i => $"{Prefixes[Math.Min(first + i / 2, Prefixes.Length - 1)]}{number}.{i}")];
            var puts = keys.Select(ByteString.CopyFromUtf8).Select(key => new Put { Key = key, Value = key });
            var outcome = await client.WriteAsync(keys[0], new Command { Load = new() { Puts = { puts } } });
            if (outcome.Knowledge != WriteKnowledge.Unknown)
            {
                var isApplied = outcome is { Knowledge: WriteKnowledge.Done, Result.Status: CommandStatus.Ok };
                var applied = isApplied ? outcome.Result.Number : 0;
                if (isApplied) run.Count(applied == keys.Length ? "whole loads" : "loads that ended at a range's end");
                _loads.Add((keys, applied));
                await CheckAsync(client, keys, applied);
            }
            await client.ThinkAsync();
        }
    }

    public async Task ReadAllAsync(SimulatedClient client)
    {
        foreach (var (keys, applied) in _loads.TakeLast(LoadsCheckedAgain).ToList())
            await CheckAsync(client, keys, applied);
    }

    public void Finish()
    {
    }

    private async Task CheckAsync(SimulatedClient client, string[] keys, long applied)
    {
        foreach (var (position, key) in keys.Index())
            if (await client.ReadAsync(key, ReadConsistency.Linearizable) is { } read
                && read.Value != (position < applied ? key : null))
                run.Findings.Report(Name, $"a load applied {applied} puts, but the key \"{key}\" of put {position} "
                    + (read.Value is null ? "is missing" : $"has the value \"{read.Value}\""));
    }
}
