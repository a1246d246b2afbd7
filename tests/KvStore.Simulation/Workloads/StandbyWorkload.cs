using System.Globalization;
using System.Text;
using Google.Protobuf;
using KvStore.Node;
using KvStore.Simulation.Clients;
using KvStore.Simulation.Running;
using KvStore.StateMachine;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Simulation.Workloads;

/// <summary>
/// Each client acts as a process that replicates into a standby cluster. It takes over from the other clients and
/// writes keys with leases. A write that is delayed, or comes from a superseded client, must not overwrite a newer
/// value. No key may expire on the standby, and no lease may outlive its keys.
/// </summary>
internal sealed class StandbyWorkload(SimulationRun run) : IWorkload
{
    private const string Keyspace = "default";
    private const int SourceLeases = 5;

    private static readonly string[] Keys = [.. "acfhkoqux".Select(letter => $"{letter}/copied")];
    private static readonly TimeSpan CallTime = TimeSpan.FromSeconds(1), CleanUpTime = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The highest acknowledged version of each key. A version combines the fencing token with the batch number.
    /// </summary>
    private readonly SortedDictionary<string, ulong> _acknowledged = new(StringComparer.Ordinal);
    private ulong _lastFence;

    public string Name => "standby";

    public IEnumerable<string> SplitKeys => Keys.Select(key => key[..2]);

    public async Task RunAsync(SimulatedClient client)
    {
        for (; !client.IsOver && !run.IsHalted; await client.ThinkAsync())
        {
            if (await ClaimAsync(client, ClusterRoleKind.Standby) is not { } fence) continue;
            for (var batch = 1UL; batch < 20 && !client.IsOver; batch++, await client.ThinkAsync())
            {
                var (key, version) = (client.Random.Pick(Keys), (fence * 100) + batch);
                if (!await ReplicateAsync(client, fence, batch, key, version)) break;
                _acknowledged[key] = Math.Max(version, _acknowledged.GetValueOrDefault(key));
                run.Count("replicated records");
            }
        }
    }

    public async Task ReadAllAsync(SimulatedClient client)
    {
        // A cluster that was bootstrapped while an initial member was down has a version that does not support
        // standbys.
        if (_acknowledged.Count == 0) return;
        if (await ClaimAsync(client, ClusterRoleKind.Promoting) is not { } fence)
        {
            run.Findings.Report(Name, "the role cannot be claimed", SimulationVerdict.Stuck);
            return;
        }
        foreach (var key in Keys)
        {
            if (await ReadVersionAsync(client, key) is { } found
                && found < _acknowledged.GetValueOrDefault(key))
                run.Findings.Report(Name, $"{key} has version {found}, but {_acknowledged[key]} was acknowledged");
            while (!run.IsHalted && !await ReplicateAsync(client, fence, batch: 1, key, version: 0))
                await client.ThinkAsync();
        }
        for (var until = run.Cluster.Clock.Now + CleanUpTime; HasLeases() && !run.IsHalted; await client.ThinkAsync())
        {
            if (run.Cluster.Clock.Now < until) continue;
            run.Findings.Report(Name, "a replacement lease outlives its keys");
            return;
        }
    }

    public void Finish()
    {
    }

    /// <summary>A standby refuses the linearizable reads of clients, so this is the read of its indexes.</summary>
    private static async Task<ulong?> ReadVersionAsync(SimulatedClient client, string key) =>
        (await client.CallAsync<ulong?>(null, async node =>
        {
            var records = await node.Node.ConsistentReads.RunUncheckedAsync(
                attempt => attempt.GetAsync(KeyspaceId.Default, [Encoding.UTF8.GetBytes(key)], bytesMax: 1 << 10),
                node.Clock.Now + CallTime);
            return records[0]?.Version ?? 0;
        })).Answer;

    private bool HasLeases() => run.Cluster.Up.SelectMany(node => node.Node.LedReplicas)
        .Any(replica => replica.Machine?.Leases.All.Any(lease => lease.IsOwn) == true);

    /// <summary>
    /// Sets the cluster's role with a new fencing token, and returns that token. Returns null if another client changed
    /// the role first or the outcome is unknown.
    /// </summary>
    private async Task<ulong?> ClaimAsync(SimulatedClient client, ClusterRoleKind kind) =>
        (await client.CallAsync<ulong?>(null, async node =>
        {
            var called = node.Node; // The node can crash before the next step.
            var read = await called.Standby.ReadRoleAsync(node.Clock.Now + CallTime);
            var next = new ClusterRoleRecord { Kind = kind, Fence = ++_lastFence };
            var change = new SetClusterRole { ExpectedFence = read.Fence, ExpectedStep = read.Step, Next = next };
            return await IsAcceptedAsync(called.Standby.SetRoleAsync(change, node.Clock.Now + CallTime))
                ? next.Fence : null;
        })).Answer;

    private static async Task<bool> ReplicateAsync(SimulatedClient client, ulong fence, ulong batch, string key,
        ulong version)
    {
        var record = new ReplicatedRecord
        {
            Key = ByteString.CopyFromUtf8(key), Version = version, TtlMs = 1000,
            Value = ByteString.CopyFromUtf8(version.ToString(CultureInfo.InvariantCulture)),
            SourceLease = 1 + (ulong)client.Random.Next(SourceLeases),
        };
        return (await client.CallAsync(null, node => IsAcceptedAsync(
            node.Node.Standby.ReplicateAsync(Keyspace, fence, batch, [record], node.Clock.Now + CallTime)))).Answer;
    }

    /// <summary>Returns false if the call was refused, for example because of a newer fence or batch.</summary>
    public static async Task<bool> IsAcceptedAsync(Task call)
    {
        try
        {
            await call;
            return true;
        }
        catch (NodeException e) when (e.Error.Code == NodeErrorCode.FailedPrecondition)
        {
            return false;
        }
    }
}
