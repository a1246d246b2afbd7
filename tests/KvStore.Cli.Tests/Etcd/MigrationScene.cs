using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Etcd.V3;
using KvStore.Testing;

namespace KvStore.Cli.Tests.Etcd;

/// <summary>A real etcd and a real KvStore cluster, both empty.</summary>
internal sealed class MigrationScene(EtcdProcess etcd, KvTestCluster cluster) : IAsyncDisposable
{
    public static readonly ByteString Unbounded = ByteString.CopyFrom(0);

    public EtcdProcess Etcd => etcd;
    public KvTestCluster Cluster => cluster;
    public KV.KVClient Source { get; } = new(etcd.Channel);

    /// <summary>The etcd API of the cluster's first node.</summary>
    public GrpcChannel Target { get; } = EtcdProcess.Connect(cluster.Endpoints[0]);

    public static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    public static Task<MigrationScene> StartAsync(int nodes = 1, params string[] etcdOptions) =>
        StartAsync(new KvTestClusterOptions { Nodes = nodes }, etcdOptions);

    public static async Task<MigrationScene> StartAsync(KvTestClusterOptions options, params string[] etcdOptions)
    {
        var etcd = await EtcdProcess.StartAsync(etcdOptions);
        try
        {
            return new MigrationScene(etcd, await KvTestCluster.StartAsync(options));
        }
        catch
        {
            await etcd.DisposeAsync();
            throw;
        }
    }

    /// <summary>Writes to etcd and returns the revision.</summary>
    public async Task<long> PutAsync(string key, string value = "v", long lease = 0) =>
        (await Source.PutAsync(new() { Key = Bytes(key), Value = Bytes(value), Lease = lease })).Header.Revision;

    /// <summary>Runs <c>kvctl etcd migrate</c> from this etcd.</summary>
    public Task<CliRun> MigrateAsync(params string[] options) => RunAsync(["--from", etcd.Endpoint, .. options]);

    public Task<CliRun> CutOverAsync(params string[] options) =>
        MigrateAsync(["--cut-over", "--quiet-for", "1ms", .. options]);

    public Task<CliRun> RunAsync(params string[] options) =>
        CliRun.OfAsync(["etcd", "migrate", "--timeout", "60s", .. options], cluster.ConnectionString);

    /// <summary>
    /// Asserts that etcd and KvStore return the same keys at a revision. Revision 0 means the newest revision.
    /// </summary>
    public async Task AssertEqualAsync(long revision = 0)
    {
        var request = new RangeRequest { Key = Unbounded, RangeEnd = Unbounded, Revision = revision };
        var theirs = await Source.RangeAsync(request);
        var ours = await new KV.KVClient(Target).RangeAsync(request);
        Assert.Equal(theirs.Header.Revision, ours.Header.Revision);
        Assert.Equal(theirs.Kvs, ours.Kvs);
    }

    /// <summary>Returns the events of all keys with their previous values, from one revision through another.</summary>
    public static async Task<List<Event>> EventsAsync(GrpcChannel channel, long from, long through)
    {
        using var call = new Watch.WatchClient(channel).Watch(deadline: DateTime.UtcNow + Patiently.Limit);
        await call.RequestStream.WriteAsync(new()
        {
            CreateRequest = new() { Key = Unbounded, RangeEnd = Unbounded, StartRevision = from, PrevKv = true },
        });
        var events = new List<Event>();
        while (events is not [.., var last] || last.Kv.ModRevision < through)
        {
            Assert.True(await call.ResponseStream.MoveNext());
            Assert.False(call.ResponseStream.Current.Canceled, $"{call.ResponseStream.Current}");
            events.AddRange(call.ResponseStream.Current.Events);
        }
        return events;
    }

    public async ValueTask DisposeAsync()
    {
        Target.Dispose();
        await etcd.DisposeAsync();
        await cluster.DisposeAsync();
    }
}
