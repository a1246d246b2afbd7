using Google.Protobuf;
using Grpc.Core;
using KvStore.Protocol.V1;
using static KvStore.Jepsen.Limits.LimitClients;

namespace KvStore.Jepsen.Limits.Fills;

/// <summary>
/// Connects clients that do not read their responses, and produces more watch events than the node may queue.
/// The clients stay connected for the rest of the round.
/// </summary>
internal sealed class SlowReaders : ILimit
{
    private const int Events = 4, Lists = 20;

    public async Task FillAsync(LimitClients clients)
    {
        var first = (await clients.PutAsync(Key("slow/0"), Mebibyte, EtcdKeyspace)).Revision;
        var watch = new WatchRequest
        {
            Create = new()
            {
                WatchId = 1, Keyspace = EtcdKeyspace, Start = Key("slow/"), End = Key("slow0"), FromRevision = first,
            },
        };
        var list = new Etcd.V3.RangeRequest { Key = Key("slow/"), RangeEnd = Key("slow0") };
        var reader = await OpenAsync(clients, watch);
        // A node allows queued watch events to use one sixteenth of its memory. Open one watch per MiB of that
        // allowance.
        for (var i = 0; i < clients.Sizes.MemoryMebibytes / 16; i++)
            await StallAsync(clients, "kvstore.v1.Watch", "Watch", watch);
        for (var i = 1; i < Events; i++) await clients.PutAsync(Key($"slow/{i}"), Mebibyte, EtcdKeyspace);
        for (var i = 0; i < Lists; i++)
            await (await StallAsync(clients, "etcdserverpb.KV", "Range", list)).CompleteAsync();

        while (!await TryCatchUpAsync(reader)) reader = await OpenAsync(clients, watch);
    }

    private static async Task<AsyncDuplexStreamingCall<WatchRequest, WatchResponse>> OpenAsync(LimitClients clients,
        WatchRequest watch)
    {
        var stream = new Watch.WatchClient(clients.Connect(clients.Nodes.Stalled)).Watch();
        await stream.RequestStream.WriteAsync(watch);
        return stream;
    }

    /// <summary>
    /// Reads and checks all events, and closes the stream. Returns false if the node has reset the stream, which it
    /// does when a message stays unread for seconds while other calls wait for memory.
    /// </summary>
    private static async Task<bool> TryCatchUpAsync(AsyncDuplexStreamingCall<WatchRequest, WatchResponse> reader)
    {
        using var stream = reader;
        var keys = new List<ByteString>();
        try
        {
            while (keys.Count < Events && await stream.ResponseStream.MoveNext())
                foreach (var update in stream.ResponseStream.Current.Updates)
                {
                    Refusals.ThrowIfAny(update.Ended?.Error);
                    keys.AddRange(update.Events?.Events.Select(each => each.Kv.Key) ?? []);
                }
        }
        catch (RpcException e) when (e.StatusCode == StatusCode.Internal)
        {
            return false;
        }
        if (!keys.SequenceEqual(Enumerable.Range(0, Events).Select(i => Key($"slow/{i}"))))
            throw new InvalidOperationException("A slow watch did not catch up with all of its events in order.");
        return true;
    }

    /// <summary>Opens a stream and sends one request. The responses are never read.</summary>
    private static async Task<IClientStreamWriter<byte[]>> StallAsync(LimitClients clients, string service,
        string method, IMessage request)
    {
        var bytes = Marshallers.Create<byte[]>(each => each, each => each);
        var call = clients.Connect(clients.Nodes.Stalled).CreateCallInvoker().AsyncDuplexStreamingCall(
            new Method<byte[], byte[]>(MethodType.DuplexStreaming, service, method, bytes, bytes), null, default);
        await call.RequestStream.WriteAsync(request.ToByteArray());
        return call.RequestStream;
    }
}
