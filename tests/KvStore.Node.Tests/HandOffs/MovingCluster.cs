using System.Text;
using Google.Protobuf;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;

namespace KvStore.Node.Tests.HandOffs;

/// <summary>A cluster in virtual time whose ranges are split, moved and merged.</summary>
internal class MovingCluster(VirtualCluster world) : IDisposable
{
    public static readonly TimeSpan Enough = TimeSpan.FromSeconds(60);

    private ulong _lastRequest;

    public MovingCluster(ulong seed, long copyBytesPerSecond = 0, int nodes = 3) : this(VirtualCluster.Started(seed,
        nodes, configure: options => options with { DataGroups = 4, CopyBytesPerSecondMax = copyBytesPerSecond }))
    {
    }

    public VirtualCluster World => world;

    public virtual RangeDescriptor RangeOf(string key) => World.RangeOf(key);

    public static RangeRoute RouteOf(RangeDescriptor range) => new(range.Id, range.Epoch);

    public GroupId OtherGroup(string key) =>
        World.Map.Groups.Select(group => group.Id).Last(group => group != RangeOf(key).Group);

    /// <summary>Starts moving the key's range, or the part that begins at <paramref name="splitKey"/>.</summary>
    public HandOff Begin(string key, string splitKey = "", GroupId? target = null) => Begin(new ChangeClusterMap
    {
        BeginHandOff = new()
        {
            Route = Record(RangeOf(key)), TargetGroup = (target ?? OtherGroup(key)).Value,
            Part = splitKey == "" ? HandOffPart.Whole : HandOffPart.Upper,
            SplitKey = ByteString.CopyFromUtf8(splitKey), RequestId = ++_lastRequest,
        },
    });

    public HandOff BeginMerge(string key, string otherKey) => BeginMerge(RangeOf(key), RangeOf(otherKey));

    public HandOff BeginMerge(RangeDescriptor first, RangeDescriptor second) => Begin(new ChangeClusterMap
    {
        BeginMerge = new()
        {
            First = Record(first), Second = Record(second), DropsHistory = true, RequestId = ++_lastRequest,
        },
    });

    /// <summary>Waits until every running node has seen the hand-off finish, and returns the outcome.</summary>
    public HandOffPhase End(HandOff handOff)
    {
        World.RunUntil(
            () => World.Up.All(node => node.Node.Map?.EndedHandOffs.Any(ended => ended.Id == handOff.Id) == true),
            Enough, () => $"{World.Map.FindHandOff(handOff.Id)}");
        return World.Map.FindHandOff(handOff.Id)!.Phase;
    }

    /// <summary>
    /// Drops the matching group commands on their way to other nodes, until <see cref="DropNothing"/> is called.
    /// </summary>
    public void Drop(Func<GroupCommand, bool> matches) => World.Network.Sent = (_, _, frame) =>
    {
        foreach (var call in frame.Calls.Where(call => call.Command is { } step && matches(step)).ToList())
            frame.Calls.Remove(call);
    };

    public void DropNothing() => World.Network.Sent = null;

    public void Lead(GroupId group, int node)
    {
        for (var attempt = 0; World.WaitForLeaderOf(group) is var leader && leader != World.Nodes[node]; attempt++)
        {
            Assert.True(attempt < 100, $"group {group} does not move to node {node + 1}");
            leader.Node.TransferLeadership(group, World.Nodes[node].Id);
            World.RunFor(TimeSpan.FromMilliseconds(50));
        }
    }

    /// <summary>
    /// Begins a hand-off, and stalls it between its Close and Seal steps by dropping the Seal command. The first node
    /// leads the source group.
    /// </summary>
    public HandOff BeginAndClose(string key, string splitKey = "")
    {
        Lead(OtherGroup(key), 1);
        Lead(RangeOf(key).Group, 0);
        Drop(step => step.HandOffStep?.Seal is not null);
        var handOff = Begin(key, splitKey);
        World.RunUntil(() => World.Nodes[0].Node.HandOffs.ProgressOf(handOff.Id)?.IsClosed == true, Enough);
        World.RunUntil(() => World.Up.All(node => node.Node.Map!.Revision >= handOff.Id), Enough);
        return handOff;
    }

    /// <summary>Sends a command as an SDK would, retrying with the same sequence number and the newest route.</summary>
    public async Task<CommandResult> SendAsync(string key, Command command, (LogIndex, GroupId)? session = null)
    {
        while (true)
        {
            var range = World.Up.Select(node => node.Node.Map).MaxBy(map => map?.Revision)!
                .Resolve(KeyspaceId.Default, Encoding.UTF8.GetBytes(key))!;
            if (World.LeaderOf(range.Group) is { } leader)
            {
                var batch = VirtualBatch.Of(range, World.SoonEnough, session, command);
                leader.Node.Writes.Propose(batch);
                await Task.WhenAny(batch.Done, World.DelayAsync(TimeSpan.FromSeconds(3)));
                if (batch.Done is { IsCompletedSuccessfully: true, Result: [var result] }
                    && result.Status != CommandStatus.EpochNotMatch) return result;
            }
            await World.DelayAsync(TimeSpan.FromMilliseconds(2));
        }
    }

    public Task<GetAnswer> Read(RangeDescriptor range, string key, ReadConsistency consistency) =>
        World.WaitForLeaderOf(range.Group).Node.Reads.GetAsync(
            new GetQuery(RouteOf(range), Encoding.UTF8.GetBytes(key), consistency, Enough, null),
            CancellationToken.None).AsTask();

    /// <summary>
    /// Asserts that on every running node, each group owns exactly the ranges that the cluster map assigns to it.
    /// </summary>
    public void AssertOneOwner()
    {
        World.RunUntil(() => World.Up.All(node => Owned(node).SequenceEqual(Listed(node))), Enough,
            () => string.Join("; ", World.Up.Select(node =>
                $"{string.Join(' ', Owned(node))} against {string.Join(' ', Listed(node))}")));
        foreach (var group in World.Map.Groups) World.WaitUntilConverged(group.Id);

        static IEnumerable<(RangeId, ulong, GroupId)> Listed(VirtualNode node) =>
            node.Node.Map!.Ranges.Select(range => (range.Id, range.Epoch, range.Group)).Order();

        static IEnumerable<(RangeId, ulong, GroupId)> Owned(VirtualNode node) =>
            node.Node.Map!.Groups.SelectMany(group => node.Node.Reads.Applied(group.Id).All)
                .Select(owned => (owned.Descriptor.Id, owned.IsClosed ? 0 : owned.Descriptor.Epoch,
                    owned.Descriptor.Group)).Order();
    }

    public void Dispose() => World.Dispose();

    private HandOff Begin(ChangeClusterMap change)
    {
        var node = World.Up.First().Node;
        var id = World.Run(node.HandOffs.BeginAsync(change, World.SoonEnough));
        World.RunUntil(() => node.Map!.FindHandOff(id) is not null, Enough);
        return node.Map!.FindHandOff(id)!;
    }

    private static Route Record(RangeDescriptor range) => new() { RangeId = range.Id.Value, Epoch = range.Epoch };
}
