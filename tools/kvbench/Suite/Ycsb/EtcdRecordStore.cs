using System.Security.Cryptography.X509Certificates;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Etcd.V3;

namespace KvStore.Bench.Suite.Ycsb;

/// <summary>etcd through unary calls over mutual TLS. The calls go to the endpoints in turn.</summary>
internal sealed class EtcdRecordStore : IRecordStore, IDisposable
{
    private static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(60), Backoff = TimeSpan.FromMilliseconds(100);

    /// <summary>As the end of an interval, this key selects all keys from the start on.</summary>
    private static readonly ByteString NoEnd = ByteString.CopyFrom(0);

    private readonly X509Certificate2 _authority, _certificate;
    private readonly GrpcChannel[] _channels;
    private readonly KV.KVClient[] _clients;
    private uint _calls;

    public EtcdRecordStore(IEnumerable<string> endpoints, LocalCertificates certificates)
    {
        _authority = X509CertificateLoader.LoadCertificateFromFile(certificates.Authority);
        _certificate = X509Certificate2.CreateFromPemFile(certificates.Client, certificates.ClientKey);
        _channels = [.. endpoints.Select(Connect)];
        _clients = [.. _channels.Select(channel => new KV.KVClient(channel))];
    }

    public string Name => "etcd";

    /// <summary>Waits until every endpoint serves linearizable reads.</summary>
    public async Task AwaitLeaderAsync(CancellationToken interrupted)
    {
        var limit = DateTime.UtcNow + StartTimeout;
        for (var serving = 0; serving < _clients.Length;)
        {
            try
            {
                await _clients[serving].RangeAsync(new RangeRequest { Key = NoEnd }, null, limit, interrupted);
                serving++;
            }
            catch (RpcException) when (DateTime.UtcNow < limit)
            {
                await Task.Delay(Backoff, interrupted);
            }
        }
    }

    public async ValueTask<ReadOnlyMemory<byte>?> GetAsync(byte[] key) =>
        (await NextClient().RangeAsync(new RangeRequest { Key = Wrap(key) })).Kvs.FirstOrDefault()?.Value.Memory;

    public async ValueTask PutAsync(byte[] key, byte[] value) =>
        await NextClient().PutAsync(new PutRequest { Key = Wrap(key), Value = Wrap(value) });

    public async ValueTask<int> ScanAsync(byte[] start, int limit) =>
        (await NextClient().RangeAsync(new RangeRequest { Key = Wrap(start), RangeEnd = NoEnd, Limit = limit }))
        .Kvs.Count;

    public void Dispose()
    {
        foreach (var channel in _channels) channel.Dispose();
        _certificate.Dispose();
        _authority.Dispose();
    }

    private GrpcChannel Connect(string endpoint) => GrpcChannel.ForAddress($"https://{endpoint}", new()
    {
        HttpHandler = new SocketsHttpHandler
        {
            UseProxy = false, EnableMultipleHttp2Connections = true,
            SslOptions =
            {
                ClientCertificates = [_certificate],
                CertificateChainPolicy = new X509ChainPolicy
                {
                    TrustMode = X509ChainTrustMode.CustomRootTrust, CustomTrustStore = { _authority },
                    RevocationMode = X509RevocationMode.NoCheck, DisableCertificateDownloads = true,
                },
            },
        },
        DisposeHttpClient = true, InitialReconnectBackoff = Backoff, MaxReconnectBackoff = Backoff,
    });

    private KV.KVClient NextClient() => _clients[Interlocked.Increment(ref _calls) % _clients.Length];

    private static ByteString Wrap(byte[] bytes) => UnsafeByteOperations.UnsafeWrap(bytes);
}
