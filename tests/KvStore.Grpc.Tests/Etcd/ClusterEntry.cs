using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Etcd.V3;
using KvStore.Server.Configuration;

namespace KvStore.Grpc.Tests.Etcd;

/// <summary>The node through which a client reaches the keyspace.</summary>
public enum EntryNode { Leader, Follower, WithoutReplica }

/// <summary>A cluster, and a channel to one kind of its nodes.</summary>
internal sealed class ClusterEntry(SomeNodes nodes, GrpcChannel channel) : IAsyncDisposable
{
    public ChannelBase Channel => channel;

    public static async Task<ClusterEntry> StartAsync(EntryNode entry,
        Func<KvStoreServerOptions, KvStoreServerOptions>? adjust = null)
    {
        var count = entry switch { EntryNode.Leader => 1, EntryNode.Follower => 3, _ => 4 };
        // An election would fail a call that etcd answers, so the timeouts outlast any pause of a busy machine.
        var nodes = await SomeNodes.StartAsync(count, replicas: Math.Min(count, 3),
            options => (adjust?.Invoke(options) ?? options) with
            {
                ElectionTimeoutMinMilliseconds = 4000, ElectionTimeoutMaxMilliseconds = 6000,
            });
        await Patiently.UntilAsync(() => nodes.Servers.All(server =>
            server.Node!.Map?.ClusterVersion == StateMachine.Placement.ClusterVersions.Newest), "upgraded");
        var group = nodes.Server(1).Node!.Map!.Ranges.Single(range => range.IsEtcd).Group;
        var chosen = -1;
        await Patiently.UntilAsync(() => (chosen = nodes.Servers.Select(server => server.Node!).ToList().FindIndex(
            node => entry == (!node.RunsReplica(group) ? EntryNode.WithoutReplica
                : node.LeaderOf(group) == node.Id ? EntryNode.Leader
                : node.LeaderOf(group).Value > 0 ? EntryNode.Follower : null))) >= 0, $"a node of the kind {entry}");
        var channel = EtcdProcess.Connect(nodes.Endpoints[chosen]);
        await Patiently.UntilAsync(async () => (await new EtcdEndpoint(channel).SendAsync(
            new RangeRequest { Key = RequestGenerator.Unbounded })).Code == StatusCode.OK, "the keyspace is served");
        return new(nodes, channel);
    }

    public async ValueTask DisposeAsync()
    {
        channel.Dispose();
        await nodes.DisposeAsync();
    }
}
