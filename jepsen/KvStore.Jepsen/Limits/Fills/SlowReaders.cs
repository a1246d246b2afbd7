using Google.Protobuf;
using Grpc.Core;
using KvStore.Protocol.V1;
using static KvStore.Jepsen.Limits.LimitClients;

namespace KvStore.Jepsen.Limits.Fills;

/// <summary>
/// Connects clients to node 2 that do not read their responses, and produces more watch events than the node may queue.
/// The clients stay connected for the rest of the round.
/// </summary>
internal sealed class SlowReaders : ILimit
{
    private const int Node = 2, Events = 4, Lists = 20;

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
        using var reader = new Watch.WatchClient(clients.Connect(Node)).Watch();
        await reader.RequestStream.WriteAsync(watch);
        // A node allows queued watch events to use one sixteenth of its memory. Open one watch per MiB of that
        // allowance.
        for (var i = 0; i < clients.Sizes.MemoryMebibytes / 16; i++)
            await StallAsync(clients, "kvstore.v1.Watch", "Watch", watch);
        for (var i = 1; i < Events; i++) await clients.PutAsync(Key($"slow/{i}"), Mebibyte, EtcdKeyspace);
        for (var i = 0; i < Lists; i++)
            await (await StallAsync(clients, "etcdserverpb.KV", "Range", list)).CompleteAsync();

        try
        {
            await CatchUpAsync(reader);
        }
        catch (RpcException e) when (e.StatusCode == StatusCode.Internal)
        {
            // The node resets a stream whose unread message has held memory for too long while other calls waited.
            using var again = new Watch.WatchClient(clients.Connect(Node)).Watch();
            await again.RequestStream.WriteAsync(watch);
            await CatchUpAsync(again);
        }
    }

    private static async Task CatchUpAsync(AsyncDuplexStreamingCall<WatchRequest, WatchResponse> reader)
    {
        var keys = new List<ByteString>();
        while (keys.Count < Events && await reader.ResponseStream.MoveNext())
            foreach (var update in reader.ResponseStream.Current.Updates)
            {
                Refusals.ThrowIfAny(update.Ended?.Error);
                keys.AddRange(update.Events?.Events.Select(each => each.Kv.Key) ?? []);
            }
        if (!keys.SequenceEqual(Enumerable.Range(0, Events).Select(i => Key($"slow/{i}"))))
            throw new InvalidOperationException("A slow watch did not catch up with all of its events in order.");
    }

    /// <summary>Opens a stream and sends one request. The responses are never read.</summary>
    private static async Task<IClientStreamWriter<byte[]>> StallAsync(LimitClients clients, string service,
        string method, IMessage request)
    {
        var bytes = Marshallers.Create<byte[]>(each => each, each => each);
        var call = clients.Connect(Node).CreateCallInvoker().AsyncDuplexStreamingCall(
            new Method<byte[], byte[]>(MethodType.DuplexStreaming, service, method, bytes, bytes), null, default);
        await call.RequestStream.WriteAsync(request.ToByteArray());
        return call.RequestStream;
    }
}
