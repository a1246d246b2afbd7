using System.Text;
using KvStore.Node;
using KvStore.Node.Calls;
using KvStore.Node.Keyspaces;
using KvStore.Raft;
using KvStore.Simulation.Clients;
using KvStore.Simulation.Running;
using KvStore.Simulation.World;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Simulation.Workloads;

/// <summary>
/// Each client repeatedly creates a keyspace with the same name, writes to it, compacts it and drops it. A recreated
/// keyspace must start above the revisions of its predecessor. A compacted revision must stay unreadable, and no group
/// may serve or keep a range of a dropped keyspace. Every node that has caught up must know whether a new keyspace has
/// its own locks.
/// </summary>
internal sealed class KeyspaceWorkload(SimulationRun run) : IWorkload
{
    private const string Key = "key";

    private static readonly TimeSpan CallTime = TimeSpan.FromSeconds(1), CleanUpTime = TimeSpan.FromSeconds(30);

    /// <summary>For each client number, the highest acknowledged revision in any keyspace of that client.</summary>
    private readonly Dictionary<int, Revision> _highest = [];

    public string Name => "keyspaces";

    public async Task RunAsync(SimulatedClient client)
    {
        // If the creation of a keyspace gets no response, the next round finds the keyspace in the map and uses it.
        for (var name = $"tenant-{client.Number}"; !client.IsOver && !run.IsHalted; await client.ThinkAsync())
        {
            if ((run.NewestMap()?.FindKeyspace(name) ?? await CreateAsync(client, name)) is not { } keyspace) continue;
            if (keyspace.Drop is null) await WriteAndCompactAsync(client, keyspace.Id);
            await DropAsync(client, keyspace.Id);
        }
    }

    public async Task ReadAllAsync(SimulatedClient client)
    {
        for (var until = run.Cluster.Clock.Now + CleanUpTime; FindLeftover() is { } leftover; await client.ThinkAsync())
        {
            if (run.Cluster.Clock.Now < until) continue;
            run.Findings.Report(Name, leftover, SimulationVerdict.Stuck);
            return;
        }
    }

    public void Finish()
    {
    }

    private static MonotonicTime Deadline(VirtualNode node) => node.Clock.Now + CallTime;

    private async Task<KeyspaceDescriptor?> CreateAsync(SimulatedClient client, string name)
    {
        var wanted = new KeyspaceRecord
        {
            Name = name, SplitAnywhere = true, Origin = new() { RequestId = client.Random.Next() | 1 },
        };
        wanted.Origin.OwnLocks = client.Random.Chance(50);
        var created =
            await client.CallAsync(null, node => node.Node.Keyspaces.CreateAsync(wanted, Deadline(node)));
        if (created.Answer is not { } keyspace) return null;
        run.Count("keyspaces created");
        var read = await client.CallAsync(null, node => node.Node.Maps.ReadAsync(Deadline(node)));
        if (read.Answer is { Map: var map } && map.FindKeyspace(name)?.Origin?.OwnLocks != wanted.Origin.OwnLocks)
            run.Findings.Report(Name, $"map {map.Revision} lacks keyspace {keyspace.Id}, or has another lock scope");
        if (read.IsAnswered && wanted.Origin.OwnLocks) run.Count("keyspaces with their own locks");
        return keyspace;
    }

    private async Task WriteAndCompactAsync(SimulatedClient client, KeyspaceId id)
    {
        if (await PutAsync(client, id, "old") is not { } old) return;
        if (await PutAsync(client, id, "new") is not { } kept) return;
        var compacted = await CallAsync(client, id, (node, range) => CompactAsync(node, range, kept));
        if (!compacted.IsAnswered) return;
        run.Count("requested compactions");
        if (run.Options.MovesRanges) BeginMove(client, id);
        await client.ThinkAsync();
        if ((await CallAsync(client, id, (node, range) => GetAsync(node, range, old))).IsAnswered)
            run.Findings.Report(Name, $"revision {old} of keyspace {id} is readable after a compaction to {kept}");
        if (await CallAsync(client, id, (node, range) => GetAsync(node, range, kept))
            is { IsAnswered: true, Answer: not "new" } read)
            run.Findings.Report(Name, $"keyspace {id} has '{read.Answer}' at revision {kept}, which wrote 'new'");
    }

    private async Task<Revision?> PutAsync(SimulatedClient client, KeyspaceId id, string value)
    {
        var put = await CallAsync(client, id, async (node, range) =>
        {
            var batch = VirtualBatch.Of(range, Deadline(node), null, VirtualBatch.Put(Key, value));
            node.Node.Writes.Propose(batch);
            return (await batch.Done)[0];
        });
        if (put is not { IsAnswered: true, Answer: { Status: CommandStatus.Ok, Revision: var revision } }) return null;
        if (_highest.GetValueOrDefault(client.Number) is var highest && revision <= highest)
            run.Findings.Report(Name, $"keyspace {id} wrote revision {revision}, but its name had reached {highest}");
        return _highest[client.Number] = revision;
    }

    private async Task DropAsync(SimulatedClient client, KeyspaceId id)
    {
        var range = RangeOf(run.NewestMap(), id);
        var drop = new KeyspaceDrop { KeyspaceId = id.Value, RequestId = client.Random.Next() | 1 };
        var dropped = await client.CallAsync(null,
            node => node.Node.Keyspaces.DropAsync(drop, Deadline(node), Deadline(node)));
        if (!dropped.Answer || range is null) return;
        run.Count("keyspaces dropped");
        var read = await client.CallAsync(range.Group, async node =>
        {
            try
            {
                return await GetAsync(node, range, null) ?? "no value";
            }
            catch (NodeException e) when (e.Error.Code is NodeErrorCode.EpochNotMatch or NodeErrorCode.NotFound)
            {
                return null;
            }
        });
        if (read.Answer is { } value) run.Findings.Report(Name, $"the dropped keyspace {id} still returns '{value}'");
    }

    /// <summary>
    /// Starts moving the keyspace's range to a random group, concurrently with the following reads or the drop. The
    /// meta group refuses the move if a group is busy.
    /// </summary>
    private void BeginMove(SimulatedClient client, KeyspaceId id)
    {
        if (client.Random.Pick(run.Cluster.Nodes) is not { MayRun: true, Node.Map: { } map } node
            || RangeOf(map, id) is not { } range)
            return;
        var move = new BeginHandOff
        {
            Route = new() { RangeId = range.Id.Value, Epoch = range.Epoch }, Part = HandOffPart.Whole,
            TargetGroup = client.Random.Pick(map.Groups).Id.Value, RequestId = client.Random.Next(),
        };
        node.Node.Writes.Propose(GroupId.Meta, KeyspaceProposals.ForMap(new() { BeginHandOff = move }), Deadline(node),
            CallRetry.UntilAnswered, static (_, _, _) => { });
    }

    private static Task<bool> CompactAsync(VirtualNode node, RangeDescriptor range, Revision revision)
    {
        var done = new TaskCompletionSource<bool>();
        var compact = new CompactRange
        {
            RangeId = range.Id.Value, Epoch = range.Epoch, Revision = revision.Value, Requested = true,
        };
        node.Node.Writes.Propose(range.Group, new GroupCommand { CompactRange = compact }, Deadline(node),
            CallRetry.UntilAnswered, (_, result, error) =>
        {
            if (error is null && result.Status is CommandStatus.Ok or CommandStatus.Compacted) done.SetResult(true);
            else done.SetException(new NodeException(error ?? new(NodeErrorCode.Unavailable, $"{result.Status}")));
        });
        return done.Task;
    }

    private static async Task<string?> GetAsync(VirtualNode node, RangeDescriptor range, Revision? revision)
    {
        var query = new GetQuery(new RangeRoute(range.Id, range.Epoch), Encoding.UTF8.GetBytes(Key),
            ReadConsistency.Quorum, default, revision);
        return (await node.Node.Reads.GetAsync(query, CancellationToken.None)).Value is { } found
            ? Encoding.UTF8.GetString(found.Value.Span) : null;
    }

    private Task<Reply<T>> CallAsync<T>(SimulatedClient client, KeyspaceId id,
        Func<VirtualNode, RangeDescriptor, Task<T>> call) =>
        client.CallRoutedAsync(() => RangeOf(run.NewestMap(), id)?.Group, node => call(node, RangeOf(node.Node.Map, id)
            ?? throw new NodeException(new NodeError(NodeErrorCode.Unavailable, "the keyspace is unknown"))));

    private static RangeDescriptor? RangeOf(ClusterMap? map, KeyspaceId id) =>
        map?.Ranges.FirstOrDefault(range => range.Keyspace == id);

    private string? FindLeftover()
    {
        var map = run.NewestMap()!;
        if (map.Keyspaces.FirstOrDefault(keyspace => keyspace.Drop is not null) is { } dropping)
            return $"the drop of keyspace {dropping.Id} has not finished";
        return (from node in run.Cluster.Up
                from replica in node.Node.HandOffs.Services.View().Replicas
                where replica.View.IsLeader
                from range in replica.Machine?.Owned.All ?? []
                where KeyspaceRules.IsGone(map, range.Descriptor.Keyspace)
                select $"group {replica.Group} still has range {range.Descriptor.Id} of a dropped keyspace")
            .FirstOrDefault();
    }
}
