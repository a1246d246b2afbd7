using System.Text.Json;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Client;
using KvStore.Client.Users;
using KvStore.Etcd.V3;
using KvStore.Server.Configuration;
using KvStore.Server.Tests.Access;

namespace KvStore.Server.Tests.Etcd;

/// <summary>
/// Several etcd keyspaces on two nodes. Each group has one replica, so one of the nodes always relays. Both nodes have
/// a port for "blue", and only the first has a port for "green".
/// </summary>
public sealed class ManyEndpointsTests(ManyEndpointsTests.Nodes nodes) : IClassFixture<ManyEndpointsTests.Nodes>
{
    private static readonly KvKeyspaceOptions Etcd = new() { IsEtcd = true };

    private UserCluster Cluster => nodes.Cluster;

    private SingleNode[] Homes => Cluster.Homes;

    [Fact]
    public async Task A_port_selects_a_keyspace_with_its_own_revisions_leases_and_compaction()
    {
        using GrpcChannel blue = Dial(Homes[0].SpareAddress), otherBlue = Dial(Homes[1].SpareAddress),
            green = Dial(Homes[0].OtherSpareAddress);
        var clusters = new HashSet<ulong>();
        foreach (var (channel, value) in new[] { (blue, "blue"), (green, "green") })
        {
            await new Lease.LeaseClient(channel).LeaseGrantAsync(new() { ID = -7, TTL = 3600 });
            var put = await new KV.KVClient(channel).PutAsync(new() { Key = B("k"), Value = B(value), Lease = -7 });
            Assert.Equal((2, true), (put.Header.Revision, clusters.Add(put.Header.ClusterId)));
        }
        await new Lease.LeaseClient(green).LeaseRevokeAsync(new() { ID = -7 });
        await new KV.KVClient(green).CompactAsync(new() { Revision = 3 });
        var read = await new KV.KVClient(otherBlue).RangeAsync(new() { Key = B("k"), Revision = 2 });
        Assert.Equal((2, B("blue")), (read.Header.Revision, Assert.Single(read.Kvs).Value));
        Assert.Empty((await new KV.KVClient(green).RangeAsync(new() { Key = B("k") })).Kvs);
        Assert.Null(await Cluster.Root.Keyspace("etcd").GetAsync("k"));
        using var json = await Cluster.Http(nodes.Root).PostAsync(
            new Uri($"https://{Homes[1].SpareAddress}/v3/kv/range"), new StringContent("""{"key":"aw=="}"""));
        using var answer = JsonDocument.Parse(await json.Content.ReadAsStringAsync());
        Assert.Equal("blue"u8, answer.RootElement.GetProperty("kvs")[0].GetProperty("value").GetBytesFromBase64());
    }

    [Fact]
    public async Task The_member_list_leads_to_the_same_keyspace()
    {
        await Patiently.UntilAsync(async () => (await UrlsAsync(Homes[0].SpareAddress)).Count == 2,
            "the second node has published its ports");
        Assert.Equal(Homes.Select(home => $"https://{home.SpareAddress}"), await UrlsAsync(Homes[0].SpareAddress));
        Assert.Equal([$"https://{Homes[0].OtherSpareAddress}"], await UrlsAsync(Homes[0].OtherSpareAddress));
        Assert.Equal(Homes.Select(home => $"https://{home.Options.ClientAddress}"),
            await UrlsAsync(Homes[0].Options.ClientAddress));

        async Task<List<string>> UrlsAsync(string address)
        {
            using var channel = Dial(address);
            var list = await new KvStore.Etcd.V3.Cluster.ClusterClient(channel).MemberListAsync(new());
            return [.. list.Members.SelectMany(member => member.ClientURLs)];
        }
    }

    [Fact]
    public async Task A_user_reaches_the_one_etcd_keyspace_that_its_permissions_name()
    {
        await Cluster.Root.Keyspaces.CreateAsync("red", Etcd);
        var (red, both) = (await Cluster.AddAsync("red", All("red")),
            await Cluster.AddAsync("both", All("red"), All("blue")));
        foreach (var home in Homes)
        {
            using var channel = Dial(home.Options.ClientAddress, red);
            await new KV.KVClient(channel).PutAsync(new() { Key = B("u"), Value = B("1") });
        }
        Assert.Equal(2UL, (await Cluster.Root.Keyspace("red").GetAsync("u"))!.Value.Version);
        using GrpcChannel foreign = Dial(Homes[0].SpareAddress, red),
            unsure = Dial(Homes[0].Options.ClientAddress, both);
        await RefusedAsync(StatusCode.PermissionDenied, new KV.KVClient(foreign).RangeAsync(new() { Key = B("k") }));
        await RefusedAsync(StatusCode.PermissionDenied,
            new Lease.LeaseClient(foreign).LeaseGrantAsync(new() { TTL = 60 }));
        await RefusedAsync(StatusCode.FailedPrecondition, new KV.KVClient(unsure).RangeAsync(new() { Key = B("u") }));

        static KvPermission All(string keyspace) => new(KvAccess.ReadWrite, KvRange.All) { Keyspace = keyspace };
    }

    [Fact]
    public async Task A_group_serves_one_keyspace_and_is_removed_with_its_leases()
    {
        var first = await CreateAsync("first");
        var map = await Cluster.Root.Cluster.MapAsync();
        Assert.Single(map.Ranges, range => range.Group == first.Group);
        await Assert.ThrowsAsync<KvPreconditionFailedException>(
            () => Cluster.Root.Cluster.MoveRangeAsync(map.Ranges.First(r => r.Keyspace == "default").Id, first.Group));
        await Assert.ThrowsAsync<KvPreconditionFailedException>(() => Cluster.Root.Cluster.MoveRangeAsync(first.Id, 1));
        var lease = await Cluster.Root.Leases.InKeyspace("first").GrantUnattendedAsync(TimeSpan.FromHours(1));
        await Cluster.Root.Keyspace("first").PutAsync("k", "1", new KvWriteOptions { Lease = lease });
        await Cluster.Root.Keyspaces.DropAsync("first");
        Assert.DoesNotContain((await Cluster.Root.Cluster.MapAsync()).Groups, group => group.Id == first.Group);
        Assert.NotEqual(first.Group, (await CreateAsync("second")).Group);
        var again = new Protocol.V1.LeaseGrantRequest
        {
            Keyspace = "second", InKeyspace = true, Lease = lease.Value, TtlMs = 60_000,
        };
        var leases = new Protocol.V1.Lease.LeaseClient(Cluster.Dial(nodes.Root));
        Assert.Equal(lease.Value, (await leases.GrantAsync(again)).Lease);

        async Task<KvRangePlace> CreateAsync(string name)
        {
            await Cluster.Root.Keyspaces.CreateAsync(name, Etcd);
            return (await Cluster.Root.Cluster.MapAsync()).Ranges.Single(range => range.Keyspace == name);
        }
    }

    [Theory]
    [InlineData("blue")]
    [InlineData("blue=0")]
    [InlineData("Blue=2379")]
    [InlineData("blue=2379,blue=2380")]
    [InlineData("blue=2379,green=2379")]
    [InlineData("blue=7101")]
    public void An_invalid_list_of_ports_is_refused(string ports) => Assert.Contains("EtcdPorts",
        Assert.Throws<ConfigurationException>(
            () => OptionsValidator.Validate(new KvStoreServerOptions { EtcdPorts = ports })).Message,
        StringComparison.Ordinal);

    private static ByteString B(string text) => ByteString.CopyFromUtf8(text);

    private static async Task RefusedAsync<T>(StatusCode code, AsyncUnaryCall<T> call) =>
        Assert.Equal(code, (await Assert.ThrowsAsync<RpcException>(() => call.ResponseAsync)).StatusCode);

    private GrpcChannel Dial(string address, string? certificate = null) => GrpcChannel.ForAddress($"https://{address}",
        new GrpcChannelOptions { HttpClient = Cluster.Http(certificate ?? nodes.Root) });

    public sealed class Nodes : IAsyncLifetime
    {
        public UserCluster Cluster { get; } = new();

        /// <summary>The certificate of a user who may access all keyspaces.</summary>
        public string Root { get; private set; } = "";

        public async Task InitializeAsync()
        {
            foreach (var home in Cluster.Homes)
            {
                var green = home == Cluster.Homes[0] ? $",green={home.OtherSpareAddress.Split(':')[1]}" : "";
                home.Options = home.Options with { EtcdPorts = $"blue={home.SpareAddress.Split(':')[1]}{green}" };
            }
            await Cluster.InitializeAsync();
            Root = Cluster.Authority.Make("root-raw", "kvstore://test/client/root");
            foreach (var name in (string[])["blue", "green"]) await Cluster.Root.Keyspaces.CreateAsync(name, Etcd);
        }

        public Task DisposeAsync() => Cluster.DisposeAsync();
    }
}
