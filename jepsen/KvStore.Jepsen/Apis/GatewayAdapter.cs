using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json.Nodes;
using Google.Protobuf;
using KvStore.Etcd.V3;
using KvStore.Jepsen.Apis.Bodies;
using TransactionOperation = KvStore.Protocol.V1.TransactionOperation;

namespace KvStore.Jepsen.Apis;

/// <summary>The JSON gateway of the etcd API.</summary>
internal sealed class GatewayAdapter(HttpPort port) : ITransactionApi, IWatchApi
{
    public string Name => "gateway";

    public string Keyspace => NodeApis.EtcdKeyspace;

    public int FramingBytes => EtcdMessages.FramingBytes;

    public async Task<ByteString?> GetAsync(ByteString key, CancellationToken cancellationToken)
    {
        var response = await port.SendAsync(Request("kv/range", new RangeRequest { Key = key }), cancellationToken);
        return RangeResponse.Parser.ParseJson(Encoding.UTF8.GetString(response)).Kvs.SingleOrDefault()?.Value;
    }

    public Task PutAsync(ByteString key, ByteString value, CancellationToken cancellationToken) =>
        port.SendAsync(Request("kv/put", new PutRequest { Key = key, Value = value }), cancellationToken);

    public Task CommitAsync(IEnumerable<TransactionOperation> operations) =>
        port.SendAsync(Request("kv/txn", EtcdMessages.TransactionOf(operations)));

    public async IAsyncEnumerable<ByteString?> WatchAsync(ByteString key,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await foreach (var line in port.ReadLinesAsync(
            Request("watch", new WatchRequest { CreateRequest = new() { Key = key } }), cancellationToken))
        {
            var message = JsonNode.Parse(line)!;
            if (message["error"] is { } error) throw HttpPort.ErrorOf((int)error["http_code"]!, line);
            foreach (var value in EtcdMessages.ValuesOf(WatchResponse.Parser.ParseJson($"{message["result"]}")))
                yield return value;
        }
    }

    /// <summary>
    /// All routes share one parser. These cover its three uses: a single message, a stream of messages, and a message
    /// from a caller who has not signed in.
    /// </summary>
    public Task<IEnumerable<BodyRoute>> ListRoutesAsync(int valueBytesMax)
    {
        return Task.FromResult<IEnumerable<BodyRoute>>(
        [
            Route("kv/txn", "compare", "success"), Route("kv/put", "value", "key"), Route("lease/keepalive", "unknown"),
            Route("auth/authenticate", "name"),
        ]);

        BodyRoute Route(string path, params string[] members) =>
            JsonBodies.Route(port, HttpMethod.Post, $"/v3/{path}", JsonBodies.BytesMax(valueBytesMax), members);
    }

    private HttpRequestMessage Request(string path, IMessage message) =>
        port.Request(HttpMethod.Post, $"/v3/{path}", Encoding.UTF8.GetBytes(JsonFormatter.Default.Format(message)));
}
