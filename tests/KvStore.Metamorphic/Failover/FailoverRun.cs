using Google.Protobuf;
using Grpc.Core;
using KvStore.Metamorphic.Stack;
using KvStore.Protocol.V1;
using KvStore.Server.Forwarding;
using KvStore.Server.Requests;
using KvStore.Simulation.World;
using V3 = KvStore.Etcd.V3;

namespace KvStore.Metamorphic.Failover;

/// <summary>
/// Writes through all nodes while leaders fail, frames are lost, and the cluster is closed as in a switchover. Each
/// write has keys of its own, whose versions show how often it was applied: once if it was acknowledged, never if it
/// was refused, and at most once if its outcome was unknown. The callers never retry, so only the nodes repeat a write.
/// </summary>
internal sealed class FailoverRun(ulong seed, ReplicatedCluster cluster)
{
    private const int Callers = 6, Faults = 3;

    private readonly VirtualRandom _random = VirtualRandom.Stream(seed, "failover");
    private readonly List<Write> _writes = [];
    private bool _isCalm;

    private enum Kind { Plain, WithId, Etcd, AcrossGroups }

    private enum Result { Unknown, Acknowledged, Refused }

    /// <summary>Returns a summary of the run.</summary>
    /// <exception cref="ViolationException">A write was applied too often, or not at all.</exception>
    public static async Task<string> RunAsync(ulong seed)
    {
        using var cluster = new ReplicatedCluster(seed);
        var run = new FailoverRun(seed, cluster).RunAsync();
        await cluster.Time.DriveAsync(run);
        return await run;
    }

    private async Task<string> RunAsync()
    {
        foreach (var node in cluster.World.Nodes) cluster.Start(node);
        await cluster.WaitUntilReadyAsync();
        await cluster.Time.PassAsync(1);
        await SplitAsync();
        List<OpenSessionResponse> sessions = [];
        while (sessions.Count <= Callers)
            sessions.Add(await new Kv.KvClient(AnyChannel())
                .OpenSessionAsync(new() { Key = ByteString.CopyFromUtf8("k") }));

        await Task.WhenAll(sessions.Skip(1).Select(CallAsync).Append(DisturbAsync(sessions[0])));
        await cluster.WaitUntilReadyAsync();
        foreach (var write in _writes) await CheckAsync(write);

        var (frames, grpc) = (cluster.CountForwarded(ForwardingWay.Frame), cluster.CountForwarded(ForwardingWay.Grpc));
        if (frames == 0 || grpc == 0 || _writes.Where(write => write.Result == Result.Acknowledged)
            .DistinctBy(write => write.Kind).Count() < Enum.GetValues<Kind>().Length)
            throw new ViolationException("the run has not used every kind of write and way of forwarding");
        var results = _writes.CountBy(write => write.Result).OrderBy(each => each.Key);
        return string.Join(", ", results.Select(each => $"{each.Value} {each.Key}"))
            + $"; forwarded {frames} calls in frames and {grpc} by gRPC";
    }

    private MemoryChannel AnyChannel() => cluster.ChannelTo(_random.Pick(cluster.World.Nodes));

    /// <summary>Moves the second keys of the transactions to another group.</summary>
    private async Task SplitAsync()
    {
        var split = new SplitRangeRequest { Key = ByteString.CopyFromUtf8("z"), RequestId = 1 };
        while (!(await new Ranges.RangesClient(AnyChannel()).SplitAsync(split)).Done) await cluster.Time.PassAsync(0.1);
        await cluster.Time.PassAsync(0.5);
        if (cluster.World.RangeOf("k").Group == cluster.World.RangeOf("z").Group)
            throw new ViolationException("the split has left both keys in one group");
    }

    /// <summary>
    /// Closes the cluster while the replies to one node are lost, so that the node repeats writes that have committed.
    /// </summary>
    private async Task CloseAndReopenAsync(OpenSessionResponse session)
    {
        var world = cluster.World;
        var relay = world.Nodes.MinBy(node => world.Map.Groups.Count(group => node.Node.Leads(group.Id)))!;
        var others = world.Nodes.Where(node => node != relay).ToList();
        var standby = new Standby.StandbyClient(cluster.ChannelTo(_random.Pick(others)));
        foreach (var other in others) world.Network.Cut(other.Id, relay.Id);
        var write = WriteAsync(Kind.AcrossGroups, cluster.ChannelTo(relay), session, sequence: 1);
        await cluster.Time.PassAsync(_random.Next(200) / 1e3);
        await standby.SetRoleAsync(new() { Next = new() { Kind = ClusterRoleKind.ReadOnly, Fence = 1 } });
        world.Network.Heal();
        await write;
        await standby.SetRoleAsync(new() { ExpectedFence = 1, Next = new() { Fence = 2 } });
    }

    private async Task DisturbAsync(OpenSessionResponse session)
    {
        var (world, time) = (cluster.World, cluster.Time);
        await time.PassAsync(0.3);
        await CloseAndReopenAsync(session);
        world.Network.Weather = new NetworkWeather(LostOfThousand: _random.Pick([10, 30]), RepeatedOfThousand: 5,
            ReorderedOfThousand: 5, DelayMicrosecondsMax: 2000);
        for (var fault = 0; fault < Faults; fault++)
        {
            await time.PassAsync(0.5 + _random.Next(500) / 1e3);
            var keyspace = world.Map.FindKeyspace(_random.Pick(["default", "etcd"]))!;
            if (world.LeaderOf(world.Map.Resolve(keyspace.Id, default)!.Group) is not { } leader) continue;
            if (_random.Chance(50)) await cluster.CrashAsync(leader);
            else world.Network.Isolate(leader.Id, world.Nodes.Select(node => node.Id).Where(id => id != leader.Id));
            await time.PassAsync(_random.Next(3000) / 1e3);
            world.Network.Heal();
            if (!leader.IsUp) cluster.Start(leader);
        }
        (world.Network.Weather, _isCalm) = (NetworkWeather.Fine, true);
        await time.PassAsync(3);
    }

    private async Task CallAsync(OpenSessionResponse session)
    {
        for (var sequence = 1UL; !_isCalm; sequence++)
        {
            await WriteAsync(_random.Pick(Enum.GetValues<Kind>()), AnyChannel(), session, sequence);
            await cluster.Time.PassAsync(_random.Next(60) / 1e3);
        }
    }

    private async Task WriteAsync(Kind kind, MemoryChannel channel, OpenSessionResponse session, ulong sequence)
    {
        var write = new Write(_writes.Count, kind);
        _writes.Add(write);
        var id = new WriteId
        {
            SessionGroup = session.SessionGroup, SessionIndex = session.SessionIndex, Sequence = sequence,
            LowestAwaited = sequence,
        };
        try
        {
            await SendAsync(write, channel, id);
            write.Result = Result.Acknowledged;
            // A read through any other node must already see the write.
            await CheckAsync(write);
        }
        catch (RpcException e) when (e.StatusCode is StatusCode.Unavailable or StatusCode.DeadlineExceeded
            || Errors.Of(e) is { Reason: Node.NodeErrorReason.Standby })
        {
            if (write.Result == Result.Unknown && Errors.Of(e) is { OutcomeUnknown: false })
                write.Result = Result.Refused;
        }
    }

    private static Task SendAsync(Write write, MemoryChannel channel, WriteId id) => write.Kind switch
    {
        Kind.Etcd => new V3.KV.KVClient(channel).PutAsync(new() { Key = write.Keys[0] }).ResponseAsync,
        Kind.AcrossGroups => new Kv.KvClient(channel).TransactionAsync(new()
        {
            AcrossRanges = true, WriteId = id,
            Success = { write.Keys.Select(key => new TransactionOperation { Put = new() { Key = key } }) },
        }).ResponseAsync,
        _ => new Kv.KvClient(channel)
            .PutAsync(new() { Key = write.Keys[0], WriteId = write.Kind == Kind.WithId ? id : null }).ResponseAsync,
    };

    private async Task CheckAsync(Write write)
    {
        foreach (var key in write.Keys)
        {
            var applications = write.Kind == Kind.Etcd
                ? (await new V3.KV.KVClient(AnyChannel()).RangeAsync(new() { Key = key })).Kvs.Sum(kv => kv.Version)
                : (long)((await new Kv.KvClient(AnyChannel()).GetAsync(new() { Key = key })).Kv?.Version ?? 0);
            if ((write.Result, applications) is not ((Result.Acknowledged, 1) or (Result.Refused, 0)
                or (Result.Unknown, 0 or 1)))
                throw new ViolationException($"the {write.Kind} write of {key.ToStringUtf8()} was {write.Result}, "
                    + $"but applied {applications} times");
        }
    }

    private sealed record Write(int Number, Kind Kind)
    {
        public ByteString[] Keys { get; } =
            [.. (Kind == Kind.AcrossGroups ? "kz" : "k").Select(first => ByteString.CopyFromUtf8($"{first}{Number}"))];

        public Result Result { get; set; }
    }
}
