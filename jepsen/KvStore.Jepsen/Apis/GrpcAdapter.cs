using System.Runtime.CompilerServices;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Jepsen.Apis.Bodies;
using KvStore.Protocol.V1;
using KvStore.Protocol.V1.Locking;
using Lock = KvStore.Protocol.V1.Locking.Lock;

namespace KvStore.Jepsen.Apis;

/// <summary>The native gRPC API, without the SDK. Its calls have no deadline, so the node's default applies.</summary>
internal sealed class GrpcAdapter(GrpcChannel channel, string keyspace) : INativeApi, IPatchApi, IWatchApi
{
    private readonly Kv.KvClient _kv = new(channel);

    public string Name => "grpc";

    public string Keyspace => keyspace;

    public async Task<ByteString?> GetAsync(ByteString key, CancellationToken cancellationToken) =>
        (await _kv.GetAsync(new() { Keyspace = keyspace, Key = key }, cancellationToken: cancellationToken)).Kv?.Value;

    public async Task PutAsync(ByteString key, ByteString value, CancellationToken cancellationToken) =>
        await _kv.PutAsync(new() { Keyspace = keyspace, Key = key, Value = value },
            cancellationToken: cancellationToken);

    public async Task CommitAsync(IEnumerable<TransactionOperation> operations) =>
        await _kv.TransactionAsync(new() { Keyspace = keyspace, Success = { operations } });

    public Task MergeAsync(string key, string patch) =>
        UpdateAsync(key, new() { JsonMergePatch = ByteString.CopyFromUtf8(patch) });

    public Task PatchAsync(string key, string patch) =>
        UpdateAsync(key, new() { JsonPatch = ByteString.CopyFromUtf8(patch) });

    /// <summary>The test of all limits keeps the last range of the keyspace in the group of the locks.</summary>
    public async Task<ulong> GrantAsync(ulong ttlMilliseconds) => (await new Lease.LeaseClient(channel)
        .GrantAsync(new() { TtlMs = ttlMilliseconds, NearKey = ByteString.CopyFromUtf8("z/") })).Lease;

    public async Task ClaimAsync(string name, ulong lease, ByteString value) => await new Lock.LockClient(channel)
        .AcquireAsync(new() { Name = name, Lease = lease, Value = value, WaitMs = 1, WaitEnd = WaitEnd.KeepPlace });

    public async IAsyncEnumerable<ByteString?> WatchAsync(ByteString key,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        using var call = new Watch.WatchClient(channel).Watch(cancellationToken: cancellationToken);
        await call.RequestStream.WriteAsync(
            new() { Create = new() { WatchId = 1, Keyspace = keyspace, Key = key } }, cancellationToken);
        await foreach (var response in call.ResponseStream.ReadAllAsync(cancellationToken))
            foreach (var update in response.Updates)
            {
                if (update.Ended?.Error is { } error)
                    throw new RpcException(new Status(
                        Enum.TryParse<StatusCode>($"{error.Code}", out var code) ? code : StatusCode.Unavailable,
                        error.Message));
                if (update.Events is null) yield return null;
                else foreach (var change in update.Events.Events) yield return change.Kv.Value;
            }
    }

    public Task<IEnumerable<BodyRoute>> ListRoutesAsync(int valueBytesMax) => Task.FromResult(ProtobufBodies.RoutesOf(
        channel, valueBytesMax, Kv.Descriptor, Watch.Descriptor, Lease.Descriptor, Lock.Descriptor));

    private Task UpdateAsync(string key, AtomicUpdate update) =>
        CommitAsync([new() { Put = new() { Key = ByteString.CopyFromUtf8(key), Update = update } }]);
}
