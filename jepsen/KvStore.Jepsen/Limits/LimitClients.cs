using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Grpc.Net.Client.Configuration;
using KvStore.Client;
using KvStore.Jepsen.Apis;
using KvStore.Jepsen.Processes;
using KvStore.Protocol.V1;

namespace KvStore.Jepsen.Limits;

/// <summary>
/// The connections that the limit tests use. A limit that several APIs can reach is tested through their adapters. The
/// others use gRPC directly, because the SDK would reject an excessive request before sending it, or would retry after
/// the server's refusal.
/// </summary>
internal sealed class LimitClients : IAsyncDisposable
{
    public const string EtcdKeyspace = NodeApis.EtcdKeyspace;
    public const int Mebibyte = 1 << 20, KeyBytesMax = 4096;
    public const ulong TtlMillisecondsMax = 9_000_000_000_000;
    private const int AttemptsMax = 100;
    private static readonly TimeSpan Backoff = TimeSpan.FromMilliseconds(200);
    private readonly IReadOnlyList<string> _endpoints;
    private readonly List<GrpcChannel> _channels = [];
    private readonly List<HttpClient> _httpClients = [];

    /// <param name="apis">The names of the APIs to test, or null for all.</param>
    /// <exception cref="UsageException">There is no such API.</exception>
    public LimitClients(ProcessCluster cluster, LimitSizes sizes, LimitNodes nodes, string[]? apis)
    {
        (_endpoints, Sizes, Nodes) = (cluster.Endpoints, sizes, nodes);
        Sdk = KvClient.Create(_endpoints, new KvClientOptions { Timeout = TimeSpan.FromSeconds(60) });
        Channel = Connect(nodes.Called);
        (Apis, ApisWithoutRetries) = (Select(Channel, AttemptsMax), Select(Connect(nodes.Called, attemptsMax: 1), 1));

        SelectedApis Select(GrpcChannel channel, int attemptsMax)
        {
            _httpClients.Add(new(new TransientRetries(attemptsMax, Backoff)) { Timeout = Timeout.InfiniteTimeSpan });
            return new(NodeApis.Of(cluster.Nodes[nodes.Called - 1].Ports, channel, _httpClients[^1], Sdk), apis);
        }
    }

    /// <summary>The APIs of the called node.</summary>
    public SelectedApis Apis { get; }

    /// <summary>The same APIs, for requests that are so expensive that they may never meet their deadline.</summary>
    public SelectedApis ApisWithoutRetries { get; }

    public LimitSizes Sizes { get; }

    public LimitNodes Nodes { get; }

    public KvClient Sdk { get; }

    /// <summary>A connection to the called node.</summary>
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
    public GrpcChannel Connect(int node, int attemptsMax = AttemptsMax)
    {
        var retries = new RetryPolicy
        {
            MaxAttempts = attemptsMax, InitialBackoff = Backoff, MaxBackoff = Backoff, BackoffMultiplier = 1,
            // A node gives a call ten seconds by default, which a busy machine can exceed.
            RetryableStatusCodes = { StatusCode.Unavailable, StatusCode.DeadlineExceeded },
        };
        _channels.Add(GrpcChannel.ForAddress($"http://{_endpoints[node - 1]}", new()
        {
            HttpHandler = new SocketsHttpHandler { UseProxy = false }, DisposeHttpClient = true,
            MaxReceiveMessageSize = null, MaxRetryAttempts = null, MaxRetryBufferSize = null,
            MaxRetryBufferPerCallSize = null,
            ServiceConfig = attemptsMax == 1 ? null : new()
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

    public async ValueTask DisposeAsync()
    {
        foreach (var channel in _channels) channel.Dispose();
        foreach (var http in _httpClients) http.Dispose();
        await Sdk.DisposeAsync();
    }
}
