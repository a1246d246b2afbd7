using Google.Protobuf;
using KvStore.Node;
using KvStore.Simulation.Clients;
using KvStore.Simulation.Running;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Simulation.Workloads;

/// <summary>
/// Puts new keys and deletes them after a while, on nodes that keep little history and reclaim space all the time. A
/// key whose deletion was acknowledged must stay deleted, and every other key must keep its value.
/// </summary>
internal sealed class ReclaimWorkload(SimulationRun run) : IWorkload
{
    public const string WorkloadName = "reclaim";

    private const int KeysPerClient = 12;

    /// <summary>Whether each key exists. A key is missing here if the outcome of its last write is unknown.</summary>
    private readonly SortedDictionary<string, bool> _exists = new(StringComparer.Ordinal);

    public string Name => WorkloadName;

    public async Task RunAsync(SimulatedClient client)
    {
        List<string> keys = [];
        for (var number = 0; !client.IsOver; number++)
        {
            var key = $"{(char)('a' + client.Random.Next(26))}/{client.Number}/{number}";
            var put = new Put { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8(ValueOf(key)) };
            if ((await client.WriteAsync(key, new Command { Put = put })).IsDone)
            {
                _exists[key] = true;
                keys.Add(key);
            }
            if (keys.Count > KeysPerClient) await DeleteOneAsync(client, keys);
            await client.ThinkAsync();
        }
    }

    public async Task ReadAllAsync(SimulatedClient client)
    {
        foreach (var (key, exists) in _exists)
            if (await client.ReadAsync(key, ReadConsistency.Quorum) is { } answer
                && answer.Value != (exists ? ValueOf(key) : null))
                run.Findings.Report(Name, exists ? $"{key} has lost its value" : $"the deleted key {key} is back");
    }

    public void Finish()
    {
    }

    private async Task DeleteOneAsync(SimulatedClient client, List<string> keys)
    {
        var key = client.Random.Pick(keys);
        keys.Remove(key);
        var delete = new Delete { Key = ByteString.CopyFromUtf8(key) };
        if ((await client.WriteAsync(key, new Command { Delete = delete })).IsDone) _exists[key] = false;
        else _exists.Remove(key);
    }

    private static string ValueOf(string key) => key.PadRight(200, '.');
}
