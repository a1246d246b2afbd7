using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Grpc.Net.Client.Configuration;
using KvStore.Client;
using KvStore.Protocol.V1;

namespace KvStore.Jepsen.Limits;

/// <summary>
/// The connections that the limit tests use. Most calls use gRPC directly, because the SDK would reject an excessive
/// request before sending it, or would retry after the server's refusal.
/// </summary>
internal sealed class LimitClients : IAsyncDisposable
{
    public const string EtcdKeyspace = "etcd";
    public const int Mebibyte = 1 << 20, KeyBytesMax = 4096;
    public const ulong TtlMillisecondsMax = 9_000_000_000_000;
    private static readonly TimeSpan Backoff = TimeSpan.FromMilliseconds(200);
    private readonly IReadOnlyList<string> _endpoints;
    private readonly List<GrpcChannel> _channels = [];

    public LimitClients(IReadOnlyList<string> endpoints, LimitSizes sizes)
    {
        (_endpoints, Sizes) = (endpoints, sizes);
        Sdk = KvClient.Create(endpoints, new KvClientOptions { Timeout = TimeSpan.FromSeconds(60) });
        Channel = Connect(node: 1);
    }

    public LimitSizes Sizes { get; }

    public KvClient Sdk { get; }

    /// <summary>A connection to node 1.</summary>
    public GrpcChannel Channel { get; }

    public Kv.KvClient Kv => new(Channel);

    public Lease.LeaseClient Leases => new(Channel);

    public Etcd.V3.KV.KVClient EtcdKv => new(Channel);

    /// <summary>
    /// Returns a key in the last range of the default keyspace. The test later moves that range between groups.
    /// </summary>
    public static ByteString Key(string name, int bytes = 0) =>
        ByteString.CopyFromUtf8($"z/{name}".PadRight(bytes, '.'));

    /// <summary>Returns bytes that cannot be compressed.</summary>
    public static ByteString Bytes(int count)
    {
        var bytes = new byte[count];
        Random.Shared.NextBytes(bytes);
        return UnsafeByteOperations.UnsafeWrap(bytes);
    }

    /// <summary>
    /// Invokes the call concurrently, once for each number from 0 to <paramref name="calls"/> - 1, and stops at the
    /// first error.
    /// </summary>
    public static Task RepeatAsync(int calls, int callers, Func<int, Task> call) => Parallel.ForAsync(0, calls,
        new ParallelOptions { MaxDegreeOfParallelism = callers }, async (number, _) => await call(number));

    /// <summary>Opens a connection that stays open until the clients are disposed.</summary>
    public GrpcChannel Connect(int node)
    {
        var retries = new RetryPolicy
        {
            MaxAttempts = 100, InitialBackoff = Backoff, MaxBackoff = Backoff, BackoffMultiplier = 1,
            // A node gives a call ten seconds by default, which a busy machine can exceed.
            RetryableStatusCodes = { StatusCode.Unavailable, StatusCode.DeadlineExceeded },
        };
        _channels.Add(GrpcChannel.ForAddress($"http://{_endpoints[node - 1]}", new()
        {
            HttpHandler = new SocketsHttpHandler { UseProxy = false }, DisposeHttpClient = true,
            MaxReceiveMessageSize = null, MaxRetryAttempts = null, MaxRetryBufferSize = null,
            MaxRetryBufferPerCallSize = null,
            ServiceConfig = new()
            {
                MethodConfigs = { new() { Names = { MethodName.Default }, RetryPolicy = retries } },
            },
        }));
        return _channels[^1];
    }

    public Task<PutResponse> PutAsync(ByteString key, int valueBytes, string keyspace = "") =>
        Kv.PutAsync(new PutRequest { Keyspace = keyspace, Key = key, Value = Bytes(valueBytes) }).ResponseAsync;

    /// <summary>Writes empty values to the keys with the given numbers, each in a revision of its own.</summary>
    public Task<LoadResponse> LoadAsync(string prefix, int first, int count, string keyspace = "") =>
        Kv.LoadAsync(new LoadRequest
        {
            Keyspace = keyspace,
            Puts = { Enumerable.Range(first, count).Select(i => new PutRequest { Key = Key($"{prefix}/{i}") }) },
        }).ResponseAsync;

    /// <summary>Runs the operations together with a write, so that every replica executes them.</summary>
    public Task<TransactionResponse> CommitAsync(IEnumerable<TransactionOperation> operations, string keyspace = "") =>
        Kv.TransactionAsync(new TransactionRequest
        {
            Keyspace = keyspace,
            Success = { operations, new TransactionOperation { Put = new() { Key = Key("committed") } } },
        }).ResponseAsync;

    /// <summary>Grants a lease in the group that stores the test's keys (see <see cref="Key"/>).</summary>
    public async Task<ulong> GrantAsync(ulong ttlMilliseconds = TtlMillisecondsMax) =>
        (await Leases.GrantAsync(new LeaseGrantRequest { TtlMs = ttlMilliseconds, NearKey = Key("") })).Lease;

    public async ValueTask DisposeAsync()
    {
        foreach (var channel in _channels) channel.Dispose();
        await Sdk.DisposeAsync();
    }
}
