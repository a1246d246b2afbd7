using System.Net.Http.Json;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Protocol.V1;

namespace KvStore.Jepsen.Scans;

/// <summary>
/// One client that repeats a large read on a connection of its own. It creates no objects for the entries, because its
/// garbage collections would count as pauses of the nodes.
/// </summary>
/// <param name="endpoint">The node that receives the requests.</param>
/// <param name="data">The keys to read.</param>
/// <param name="isSlow">Whether the client leaves each response unread for a while.</param>
internal sealed class LargeReader(string endpoint, ScannedData data, bool isSlow)
{
    public static readonly string[] Apis =
        ["scan", "session", "sorted", "http", "etcd", "gateway", "index", "history", "watch", "events", "backup"];

    private const int WatchedBytes = 50_000_000;
    private static readonly TimeSpan Slowness = TimeSpan.FromSeconds(2), Backoff = TimeSpan.FromMilliseconds(200);

    private readonly byte[] _buffer = new byte[64 << 10];

    public long Bytes { get; private set; }

    public List<string> Errors { get; } = [];

    public async Task RunAsync(string api, CancellationToken stop)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false })
        {
            BaseAddress = new Uri($"http://{endpoint}"), Timeout = Timeout.InfiniteTimeSpan,
        };
        using var channel = GrpcChannel.ForAddress(http.BaseAddress,
            new() { HttpClient = http, MaxReceiveMessageSize = null });
        while (!stop.IsCancellationRequested)
        {
            try
            {
                await ReadAsync(api, channel, http, stop);
            }
            catch (Exception e) when (e is RpcException or HttpRequestException or IOException
                or OperationCanceledException or ObjectDisposedException)
            {
                if (!stop.IsCancellationRequested) Errors.Add(e.Message);
                await Task.Delay(Backoff, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private Task ReadAsync(string api, GrpcChannel channel, HttpClient http, CancellationToken stop)
    {
        var scan = new ScanRequest { Keyspace = ScannedData.Keyspace, Start = data.Start, End = data.End };
        var (keyspace, prefix) = ($"/v1/keyspaces/{ScannedData.Keyspace}", $"prefix={data.Folder}%2F");
        return api switch
        {
            "scan" => ScanAsync(),
            "session" => CallAsync(channel, "kvstore.v1.Kv/Session", InSession(scan), stop),
            "sorted" => CallAsync(channel, "kvstore.v1.Kv/Scan",
                new ScanRequest(scan) { SortBy = SortTarget.ModRevision, Descending = true }, stop),
            "http" => SendAsync(http, new(HttpMethod.Get, $"{keyspace}/keys?{prefix}&limit=10000"), stop),
            "etcd" => CallAsync(channel, "etcdserverpb.KV/Range",
                new Etcd.V3.RangeRequest { Key = data.Start, RangeEnd = data.End }, stop),
            "gateway" => SendAsync(http, new(HttpMethod.Post, "/v3/kv/range")
            {
                Content = JsonContent.Create(new { key = data.Start.ToBase64(), range_end = data.End.ToBase64() }),
            }, stop),
            "index" => CallAsync(channel, "kvstore.v1.Indexes/Query", new QueryIndexRequest
            {
                Index = new() { Prefix = data.Start, Name = ScannedData.Index }, Limit = 1000,
            }, stop),
            "history" => CallAsync(channel, "kvstore.v1.Backup/ReadChanges",
                new ReadChangesRequest { Route = data.Route, After = data.After, Through = data.Through }, stop),
            "watch" => CallAsync(channel, "kvstore.v1.Watch/Watch", new WatchRequest
            {
                Create = new()
                {
                    WatchId = 1, Route = data.Route, Start = data.Start, End = data.End, FromRevision = data.After + 1,
                },
            }, stop),
            "events" =>
                SendAsync(http, new(HttpMethod.Get, $"{keyspace}/watch?{prefix}&fromRevision={data.After + 1}"), stop),
            _ => CallAsync(channel, "kvstore.v1.Backup/ReadRange",
                new ReadRangeRequest { Route = data.Route, Start = data.Start, End = data.End, ByRevision = true },
                stop),
        };

        async Task ScanAsync()
        {
            do scan.Resume = await CallAsync(channel, "kvstore.v1.Kv/Scan", scan, stop, NextOf);
            while (!scan.Resume.IsEmpty);
        }
    }

    /// <summary>A session is never forwarded, so it reads from the node's own replica.</summary>
    private SessionRequest InSession(ScanRequest scan)
    {
        var operation = new Operation { Id = 1, Scan = new ScanRequest(scan) { Consistency = Consistency.Follower } };
        return new() { Batches = { new Batch { Route = data.Route, Operations = { operation } } } };
    }

    private static ByteString NextOf(DeserializationContext page)
    {
        using var input = new CodedInputStream(page.PayloadAsNewBuffer());
        while (input.ReadTag() is not 0 and var tag)
        {
            if (WireFormat.GetTagFieldNumber(tag) == ScanResponse.NextFieldNumber) return input.ReadBytes();
            input.SkipLastField();
        }
        return ByteString.Empty;
    }

    /// <summary>Calls a method of any type as a stream, whose responses stay at the node until they are read.</summary>
    private async Task<ByteString> CallAsync(GrpcChannel channel, string path, IMessage request, CancellationToken stop,
        Func<DeserializationContext, ByteString>? extract = null)
    {
        var method = new Method<IMessage, ByteString>(MethodType.DuplexStreaming, path.Split('/')[0],
            path.Split('/')[1], Marshallers.Create<IMessage>(message => message.ToByteArray(), _ => request),
            Marshallers.Create<ByteString>((_, context) => context.Complete([]), context =>
            {
                Bytes += context.PayloadLength;
                return extract?.Invoke(context) ?? ByteString.Empty;
            }));
        using var call = channel.CreateCallInvoker()
            .AsyncDuplexStreamingCall(method, null, new CallOptions(cancellationToken: stop));
        await call.RequestStream.WriteAsync(request, stop);
        var (isWatch, end, last) = (request is WatchRequest, Bytes + WatchedBytes, ByteString.Empty);
        if (!isWatch) await call.RequestStream.CompleteAsync();
        if (isSlow) await Task.Delay(Slowness, stop);
        while ((!isWatch || Bytes < end) && await call.ResponseStream.MoveNext(stop))
            last = call.ResponseStream.Current;
        return last;
    }

    private async Task SendAsync(HttpClient http, HttpRequestMessage request, CancellationToken stop)
    {
        using var sent = request;
        using var response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, stop);
        var body = await response.EnsureSuccessStatusCode().Content.ReadAsStreamAsync(stop);
        if (isSlow) await Task.Delay(Slowness, stop);
        var end = Bytes + (response.Content.Headers.ContentLength ?? WatchedBytes);
        while (Bytes < end && await body.ReadAsync(_buffer, stop) is > 0 and var count) Bytes += count;
    }
}
