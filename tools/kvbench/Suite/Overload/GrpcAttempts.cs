using System.Buffers.Binary;
using System.Buffers.Text;
using System.Net;
using System.Text;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Protocol.V1;
using EtcdPut = KvStore.Etcd.V3.PutRequest;
using EtcdRange = KvStore.Etcd.V3.RangeRequest;

namespace KvStore.Bench.Suite.Overload;

/// <summary>Sends unary gRPC calls. The callers are divided among the connections to all nodes.</summary>
internal sealed class GrpcAttempts : IAttempts
{
    private const int MessagePrefixBytes = 5;

    private readonly Lock _gate = new();
    private readonly IPEndPoint[] _nodes;
    private readonly Http2Connection?[] _connections;
    private readonly Http2Request _get, _put;

    private GrpcAttempts(LocalCluster cluster, LoadShape shape, Http2Request get, Http2Request put)
    {
        Shape = shape;
        _nodes = Array.ConvertAll(cluster.Endpoints, IPEndPoint.Parse);
        _connections = new Http2Connection?[_nodes.Length * shape.Clients];
        _get = get;
        _put = put;
    }

    public LoadShape Shape { get; }

    public int CallsPerRequest => 1;

    public static GrpcAttempts Native(LocalCluster cluster, LoadShape shape) => new(cluster, shape,
        Method("/kvstore.v1.Kv/Get", shape, (key, _) => new GetRequest { Key = key }),
        Method("/kvstore.v1.Kv/Put", shape, (key, value) => new PutRequest { Key = key, Value = value }));

    public static GrpcAttempts Etcd(LocalCluster cluster, LoadShape shape) => new(cluster, shape,
        Method("/etcdserverpb.KV/Range", shape, (key, _) => new EtcdRange { Key = key }),
        Method("/etcdserverpb.KV/Put", shape, (key, value) => new EtcdPut { Key = key, Value = value }));

    public ValueTask<AttemptOutcome> SendAsync(int caller, int calls, bool isGet, CancellationToken timeout) =>
        ConnectionOf(caller).CallAsync(isGet ? _get : _put, timeout);

    public void Dispose()
    {
        foreach (var connection in _connections) connection?.Dispose();
    }

    private static Http2Request Method(string path, LoadShape shape, Func<ByteString, ByteString, IMessage> create)
    {
        (string Name, string Value)[] headers =
        [
            (":method", "POST"), (":scheme", "http"), (":authority", "127.0.0.1"), (":path", path),
            ("content-type", "application/grpc"), ("te", "trailers"),
        ];
        return new(headers, new RequestTemplate(shape, Encode));

        byte[] Encode(byte[] key, byte[] value)
        {
            var message = create(ByteString.CopyFrom(key), ByteString.CopyFrom(value)).ToByteArray();
            byte[] body = [.. new byte[MessagePrefixBytes], .. message];
            BinaryPrimitives.WriteInt32BigEndian(body.AsSpan(1), message.Length);
            return body;
        }
    }

    private static AttemptOutcome Classify(ReadOnlySpan<byte> trailers)
    {
        var status = Utf8Parser.TryParse(Http2Connection.HeaderOf(trailers, "grpc-status"u8), out int code, out _)
            ? (StatusCode)code : StatusCode.Unknown;
        if (status == StatusCode.OK) return new(Succeeded: 1);
        if (status is not (StatusCode.ResourceExhausted or StatusCode.Unavailable or StatusCode.DeadlineExceeded))
            throw new BenchException($"A node returned the status {status}: "
                + Encoding.ASCII.GetString(Http2Connection.HeaderOf(trailers, "grpc-message"u8)));

        // The errors of the etcd API have no details, so only their status can show that a call has not run.
        var details = Encoding.ASCII.GetString(Http2Connection.HeaderOf(trailers, "kvstore-error-bin"u8));
        if (details.Length == 0) return new(Succeeded: 0, Unknown: status == StatusCode.ResourceExhausted ? 0 : 1);

        var padded = details.PadRight((details.Length + 3) / 4 * 4, '=');
        var error = Error.Parser.ParseFrom(Convert.FromBase64String(padded));
        return new(Succeeded: 0, error.OutcomeUnknown ? 1 : 0, TimeSpan.FromMilliseconds(error.RetryAfterMs));
    }

    private Http2Connection ConnectionOf(int caller)
    {
        var index = caller % _connections.Length;
        lock (_gate)
        {
            if (_connections[index] is { IsOpen: true } open) return open;
            return _connections[index] = new Http2Connection(_nodes[index % _nodes.Length], Classify);
        }
    }
}
