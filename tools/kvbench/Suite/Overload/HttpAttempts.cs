using System.Buffers.Binary;
using System.Buffers.Text;
using System.Net;
using System.Text;

namespace KvStore.Bench.Suite.Overload;

/// <summary>
/// Sends single calls or batches over HTTP/1.1. Each caller has its own connection, and the callers are divided among
/// the nodes as by a load balancer.
/// </summary>
internal sealed class HttpAttempts : IAttempts
{
    private const string Keyspace = "/v1/keyspaces/default", Host = "Host: 127.0.0.1\r\n";
    private const int FrameHeaderBytes = 16;

    private readonly IPEndPoint[] _nodes;
    private readonly Http1Connection?[] _connections;
    private readonly RequestTemplate _get, _put;

    public HttpAttempts(LocalCluster cluster, LoadShape shape, int callers, int callsPerRequest)
    {
        Shape = shape;
        CallsPerRequest = callsPerRequest;
        _nodes = Array.ConvertAll(cluster.Endpoints, IPEndPoint.Parse);
        _connections = new Http1Connection?[callers];
        _get = new(shape, (key, _) => Encode("GET", key, []));
        _put = new(shape, (key, value) => Encode("PUT", key, value));
    }

    public LoadShape Shape { get; }

    public int CallsPerRequest { get; }

    private bool IsBatched => CallsPerRequest > 1;

    public async ValueTask<AttemptOutcome> SendAsync(int caller, int calls, bool isGet, CancellationToken timeout)
    {
        var connection = _connections[caller] ??= new Http1Connection(_nodes[caller % _nodes.Length]);
        var call = isGet ? _get : _put;
        if (IsBatched)
            Encoding.ASCII.GetBytes($"POST {Keyspace}/batch HTTP/1.1\r\n{Host}"
                + $"Content-Type: application/vnd.kvstore.batch\r\nContent-Length: {calls * call.Length}\r\n\r\n",
                connection.Request);
        for (var i = 0; i < calls; i++) call.WriteTo(connection.Request);

        try
        {
            var (status, body) = await connection.ExchangeAsync(timeout);
            return IsBatched && status == 200 ? ReadFrames(body.Span) : Classify(status, body.Span, calls);
        }
        finally
        {
            if (!connection.IsReusable)
            {
                connection.Dispose();
                _connections[caller] = null;
            }
        }
    }

    public void Dispose()
    {
        foreach (var connection in _connections) connection?.Dispose();
    }

    private static AttemptOutcome ReadFrames(ReadOnlySpan<byte> frames)
    {
        var total = default(AttemptOutcome);
        while (!frames.IsEmpty)
        {
            var status = BinaryPrimitives.ReadInt32BigEndian(frames[4..]);
            var bodyStart = FrameHeaderBytes + BinaryPrimitives.ReadInt32BigEndian(frames[8..]);
            var end = bodyStart + BinaryPrimitives.ReadInt32BigEndian(frames[12..]);
            var item = Classify(status, frames[bodyStart..end], calls: 1);

            var retryAfter = item.RetryAfter > total.RetryAfter ? item.RetryAfter : total.RetryAfter;
            total = new(total.Succeeded + item.Succeeded, total.Unknown + item.Unknown, retryAfter);
            frames = frames[end..];
        }
        return total;
    }

    private static AttemptOutcome Classify(int status, ReadOnlySpan<byte> body, int calls)
    {
        if (status < 300) return new(calls);
        if (status is not (408 or 429 or 503 or 504))
            throw new BenchException($"A node returned the status {status}: {Encoding.UTF8.GetString(body)}");

        var isRefusal = body.IndexOf("\"outcomeUnknown\":false"u8) >= 0;
        var name = "\"retryAfterMs\":"u8;
        var retryAfter = body.IndexOf(name) is >= 0 and var start
            && Utf8Parser.TryParse(body[(start + name.Length)..], out double milliseconds, out _) ? milliseconds : 0;
        return new(Succeeded: 0, isRefusal ? 0 : calls, TimeSpan.FromMilliseconds(retryAfter));
    }

    private byte[] Encode(string method, byte[] key, byte[] body)
    {
        var line = $"{method} {Keyspace}/keys/{Encoding.ASCII.GetString(key)}";
        var head = $"{line} HTTP/1.1\r\n{Host}Content-Length: {body.Length}\r\n\r\n";
        if (!IsBatched) return [.. Encoding.ASCII.GetBytes(head), .. body];

        byte[] item = [.. new byte[2 * sizeof(int)], .. Encoding.ASCII.GetBytes($"{line}\n"), .. body];
        BinaryPrimitives.WriteInt32BigEndian(item, line.Length + 1);
        BinaryPrimitives.WriteInt32BigEndian(item.AsSpan(sizeof(int)), body.Length);
        return item;
    }
}
