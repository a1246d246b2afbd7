using System.Net;
using System.Net.Sockets;
using System.Text;
using Google.Protobuf;
using KvStore.Node.Memory;
using KvStore.Protocol.V1;
using KvStore.Server.Tests.Etcd.Data;
using Etcd3 = KvStore.Etcd.V3;

namespace KvStore.Server.Tests.Memory;

/// <summary>
/// Two real nodes with one replica per group. The messages of a stalled client count against the memory budget of the
/// node that it is connected to, until the client disconnects.
/// </summary>
public sealed class SlowClientTests : IAsyncLifetime
{
    private const int ValueBytes = 1 << 20;
    private static readonly ByteString Key = ByteString.CopyFromUtf8("key");

    private SomeNodes _nodes = null!;

    public async Task InitializeAsync() => _nodes = await SomeNodes.StartAsync(2, replicas: 1);

    public async Task DisposeAsync() => await _nodes.DisposeAsync();

    [Fact]
    public async Task Unread_responses_and_unfinished_requests_are_counted()
    {
        using var channel = EtcdNode.Dial(_nodes.Endpoints[0]);
        var revision = await new EtcdCaller(channel.CreateCallInvoker()).PutAsync("key", new string('x', ValueBytes));
        var holder = (ulong)(_nodes.Server(1).Node!.RunsReplica(_nodes.Server(1).Node!.Map!.Ranges
            .Single(range => range.IsEtcd).Group) ? 1 : 2);
        var get = new GetRequest { Keyspace = "etcd", Key = Key };
        var header = (await new Kv.KvClient(channel).GetAsync(get)).Header;
        var batch = new Batch
        {
            Route = new Route { RangeId = header.RangeId, Epoch = header.Epoch },
            Operations = { new Operation { Id = 1, Get = new GetRequest { Key = Key } } },
        };

        await StallAsync(holder, "kvstore.v1.Kv/Session", new SessionRequest { Batches = { batch } });
        await StallAsync(holder, "kvstore.v1.Watch/Watch", new WatchRequest
        {
            Create = new() { WatchId = 1, Keyspace = "etcd", Key = Key, FromRevision = (ulong)revision },
        });
        foreach (var node in (ulong[])[holder, 3 - holder])
        {
            await StallAsync(node, "kvstore.v1.Kv/Get", get);
            await StallAsync(node, "kvstore.v1.Kv/Scan", new ScanRequest { Keyspace = "etcd" });
            await StallAsync(node, "etcdserverpb.Watch/Watch",
                new Etcd3.WatchRequest { CreateRequest = new() { Key = Key, StartRevision = revision } });
        }
        await StallAsync(holder, "kvstore.v1.Kv/Put",
            new PutRequest { Key = Key, Value = ByteString.CopyFrom(new byte[ValueBytes]) }, withheldBytes: 1);

        using var gateway = new TcpClient();
        await gateway.ConnectAsync(IPAddress.Loopback, new Uri(_nodes.Endpoints[(int)holder - 1]).Port);
        await gateway.GetStream().WriteAsync(Encoding.ASCII.GetBytes("POST /v3/kv/put HTTP/1.1\r\nHost: localhost\r\n"
            + $"Content-Length: {ValueBytes}\r\n\r\n{new string(' ', ValueBytes / 2)}"));
        await CountedAsync(holder, "a JSON request");
        gateway.Close();
        await ReleasedAsync("a JSON request");
    }

    /// <summary>
    /// Sends one gRPC message and never reads the response. Checks that the node counts the call's memory, and releases
    /// the memory when the client disconnects. The request stream stays open if the call is streaming, or if the last
    /// <paramref name="withheldBytes"/> bytes of the message are withheld.
    /// </summary>
    private async Task StallAsync(ulong node, string method, IMessage message, int withheldBytes = 0)
    {
        var staysOpen = withheldBytes > 0 || message is SessionRequest or WatchRequest or Etcd3.WatchRequest;
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        using var request = GrpcContent.Request($"{_nodes.Endpoints[(int)node - 1]}/{method}", message, withheldBytes,
            staysOpen ? new TaskCompletionSource().Task : Task.CompletedTask);
        using var closed = new CancellationTokenSource();
        var sending = http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, closed.Token);
        await CountedAsync(node, method);
        if (withheldBytes > 0) await closed.CancelAsync();
        else (await sending).Dispose();
        await ReleasedAsync(method);
    }

    private Task CountedAsync(ulong node, string what) =>
        Patiently.UntilAsync(() => MemoryOf(node).CallBytes > ValueBytes, $"{what} is counted");

    private Task ReleasedAsync(string what) =>
        Patiently.UntilAsync(() => BytesOfCalls(1) + BytesOfCalls(2) == 0, $"{what} is released");

    /// <summary>Leaves out the streams themselves, because the SDK keeps its session open.</summary>
    private long BytesOfCalls(ulong node) =>
        MemoryOf(node).CallBytes - MemoryOf(node).Clients.BytesOf(ClientMemoryKind.LongCalls);

    private MemoryPressure MemoryOf(ulong node) => _nodes.Server(node).Node!.Memory;
}
