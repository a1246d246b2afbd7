using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Bench.Suite.Scale;
using KvStore.Client;
using KvStore.Etcd.V3;

namespace KvStore.Bench.Suite.Cliffs;

/// <summary>A new etcd cluster. Unary calls go to its nodes in turn.</summary>
internal sealed class EtcdStore : IStore, IDisposable
{
    /// <summary>The largest database that etcd recommends. The default of 2 GiB would fill up with history.</summary>
    public const long QuotaBytes = 8L << 30;

    private const int PutsPerTransaction = 128, FillingCallers = 16, KeysPerDeletion = 1000;
    private static readonly TimeSpan StartTimeout = TimeSpan.FromMinutes(1);
    private static readonly ByteString Event = ByteString.CopyFrom(new byte[100]);

    private readonly ReferenceCluster _nodes;
    private readonly GrpcChannel[] _channels;
    private readonly KV.KVClient[] _clients;
    private readonly CancellationToken _interrupted;
    private uint _calls;

    private EtcdStore(Workspace workspace)
    {
        _channels =
        [
            .. Workspace.Endpoints(workspace.Options.EtcdPort).Split(',').Select(endpoint => GrpcChannel.ForAddress(
                $"http://{endpoint}",
                new() { HttpHandler = new SocketsHttpHandler { UseProxy = false }, DisposeHttpClient = true })),
        ];
        _clients = [.. _channels.Select(channel => new KV.KVClient(channel))];
        _interrupted = workspace.Interrupted;
        _nodes = ReferenceCluster.StartEtcd(workspace, null, "--quota-backend-bytes", $"{QuotaBytes}");
    }

    public TimeSpan CpuTime => _nodes.CpuTime;

    /// <summary>
    /// Measures a new cluster, and returns the text for the table. A failure of etcd becomes that text, so that it does
    /// not discard KvStore's result.
    /// </summary>
    public static async Task<string> DescribeAsync(Workspace workspace, Func<EtcdStore, Task<string>> measure)
    {
        using var store = new EtcdStore(workspace);
        try
        {
            var ready = new CallOptions(null, DateTime.UtcNow + StartTimeout, workspace.Interrupted);
            foreach (var client in store._clients)
                await client.RangeAsync(new RangeRequest { Key = Bytes("ready") }, ready.WithWaitForReady());
            return await measure(store);
        }
        catch (Exception e) when (e is RpcException or BenchException)
        {
            workspace.Interrupted.ThrowIfCancellationRequested();
            return $"failed: {e.Message.ReplaceLineEndings(" ")}";
        }
    }

    public Task FillAsync(NumberedKeys keys, byte[] value) => Parallel.ForEachAsync(
        Enumerable.Range(0, keys.Count).Chunk(PutsPerTransaction),
        new ParallelOptions { MaxDegreeOfParallelism = FillingCallers, CancellationToken = _interrupted },
        async (numbers, token) => await NextClient().TxnAsync(
            new TxnRequest { Success = { numbers.Select(number => Put(keys[number], Bytes(value))) } },
            cancellationToken: token));

    public async ValueTask<bool> ExistsAsync(KvBytes key) =>
        (await NextClient().RangeAsync(new RangeRequest { Key = Bytes(key) })).Kvs.Count > 0;

    public async ValueTask PutAsync(KvBytes key, byte[] value) =>
        await NextClient().PutAsync(new PutRequest { Key = Bytes(key), Value = Bytes(value) });

    public async ValueTask<List<KvBytes>> ScanAsync(KvRange range, int limit)
    {
        var request = new RangeRequest { Key = Bytes(range.Start), RangeEnd = Bytes(range.End), Limit = limit };
        return [.. (await NextClient().RangeAsync(request)).Kvs.Select(entry => new KvBytes(entry.Key.Memory))];
    }

    /// <summary>One deletion of 300,000 keys can exceed etcd's request timeout.</summary>
    public async Task DeleteIntervalAsync(NumberedKeys keys)
    {
        for (var first = 0; first < keys.Count; first += KeysPerDeletion)
        {
            var end = keys[Math.Min(first + KeysPerDeletion, keys.Count)];
            var request = new DeleteRangeRequest { Key = Bytes(keys[first]), RangeEnd = Bytes(end) };
            await NextClient().DeleteRangeAsync(request, cancellationToken: _interrupted);
        }
    }

    /// <summary>
    /// Reads counters, and increments them if they are unchanged. A failed comparison returns the current values, so a
    /// retry takes one call.
    /// </summary>
    /// <param name="eventPrefix">If it is not null, the transaction also stores an event under the new count.</param>
    public async ValueTask IncrementAsync(string[] counters, string? eventPrefix)
    {
        var client = NextClient();
        var reads = counters.Select(key => new RequestOp { RequestRange = new() { Key = Bytes(key) } }).ToList();
        var response = await client.TxnAsync(new TxnRequest { Success = { reads } });
        do
        {
            var request = new TxnRequest { Failure = { reads } };
            foreach (var (key, read) in counters.Zip(response.Responses))
            {
                // Each write adds one, so a counter's value equals its version.
                var count = read.ResponseRange.Kvs.FirstOrDefault()?.Version ?? 0;
                request.Compare.Add(
                    new Compare { Key = Bytes(key), Target = Compare.Types.CompareTarget.Version, Version = count });
                request.Success.Add(Put(key, Bytes($"{count + 1}")));
                if (eventPrefix is not null) request.Success.Add(Put($"{eventPrefix}{count + 1:D20}", Event));
            }
            response = await client.TxnAsync(request);
        }
        while (!response.Succeeded);
    }

    public void Dispose()
    {
        foreach (var channel in _channels) channel.Dispose();
        _nodes.Dispose();
    }

    private KV.KVClient NextClient() => _clients[Interlocked.Increment(ref _calls) % _clients.Length];

    private static RequestOp Put(KvBytes key, ByteString value) =>
        new() { RequestPut = new PutRequest { Key = Bytes(key), Value = value } };

    private static ByteString Bytes(KvBytes bytes) => UnsafeByteOperations.UnsafeWrap(bytes.Memory);
}
