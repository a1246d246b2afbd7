using Google.Protobuf;
using Grpc.Core;
using KvStore.Client.Standby;
using KvStore.Protocol.V1;
using StandbyClient = KvStore.Protocol.V1.Standby.StandbyClient;

namespace KvStore.Client.Internal;

/// <inheritdoc/>
internal sealed class StandbyCalls(KvClient client) : IKvStandby
{
    private readonly RetryingCalls _calls = new(client);

    public async Task<KvClusterRole> GetRoleAsync(CancellationToken cancellationToken = default) => KvClusterRole.From(
        await CallAsync("get_role", (node, options) => new StandbyClient(node).GetRoleAsync(new(), options),
            cancellationToken).ConfigureAwait(false));

    public Task SetRoleAsync(KvClusterRole expected, KvClusterRole role, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(expected);
        ArgumentNullException.ThrowIfNull(role);
        // A follower's fenced changes must never reach the primary. The client of a restore may fail over later.
        var staysPrimary = expected.Kind == KvClusterRoleKind.Primary && role.Kind == KvClusterRoleKind.Primary;
        if (!staysPrimary) client.Dispatcher.Topology.StayOnStandby();

        var request = new SetRoleRequest
        {
            ExpectedFence = expected.Fence, ExpectedStep = expected.Step, Next = role.ToMessage(),
        };
        return CallAsync("set_role", (node, options) => new StandbyClient(node).SetRoleAsync(request, options),
            cancellationToken);
    }

    public async Task<bool> CloseReplacedAsync(string successorClusterId, int generation,
        CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(successorClusterId);
        ArgumentOutOfRangeException.ThrowIfNegative(generation);

        var request = new CloseReplacedRequest
        {
            SuccessorClusterId = successorClusterId, Generation = (uint)generation,
        };
        var response = await CallAsync("close_replaced",
            (node, options) => new StandbyClient(node).CloseReplacedAsync(request, options), cancellationToken)
            .ConfigureAwait(false);
        return response.IsClosed;
    }

    public Task ReplicateAsync(string keyspace, ulong fence, ulong batch, IEnumerable<KvEntry> entries,
        CancellationToken cancellationToken = default)
    {
        var request = new ReplicateRequest { Keyspace = keyspace, Fence = fence, Batch = batch };
        request.Records.Add(entries.Select(entry => new ReplicatedRecord
        {
            Key = UnsafeByteOperations.UnsafeWrap(entry.Key.Memory),
            Value = UnsafeByteOperations.UnsafeWrap(entry.Value.Memory),
            Version = entry.Version, SourceLease = entry.Lease.Value,
            CreateRevision = entry.CreateRevision, ModRevision = entry.ModRevision,
            TtlMs = entry.TimeToLive is { } ttl ? KeyTtl.ToMilliseconds(ttl) : 0,
        }));
        return CallAsync("replicate", (node, options) => new StandbyClient(node).ReplicateAsync(request, options),
            cancellationToken);
    }

    public Task ReplicateLeasesAsync(string keyspace, ulong fence, ulong batch,
        IReadOnlyDictionary<KvLeaseId, TimeSpan> leases, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(leases);
        var request = new ReplicateRequest { Keyspace = keyspace, Fence = fence, Batch = batch };
        foreach (var (lease, ttl) in leases) request.LeaseTtlsMs[lease.Value] = KeyTtl.ToMilliseconds(ttl);
        return CallAsync("replicate", (node, options) => new StandbyClient(node).ReplicateAsync(request, options),
            cancellationToken);
    }

    public IKvClient WithFence(ulong fence) => client.WithFollowerFence(fence);

    public Task ReplaceUsersAsync(ReadOnlyMemory<byte> exported, CancellationToken cancellationToken = default)
    {
        var request = new ExportedUsers { Content = ByteString.CopyFrom(exported.Span), Replaces = true };
        return CallAsync("replace_users",
            (node, options) => new Protocol.V1.Users.UsersClient(node).ImportAsync(request, options),
            cancellationToken);
    }

    public async Task<IReadOnlyDictionary<string, string>> DigestUsersAsync(
        CancellationToken cancellationToken = default) => (await CallAsync("digest_users",
        (node, options) => new Protocol.V1.Users.UsersClient(node).ExportAsync(new() { DigestsOnly = true }, options),
        cancellationToken).ConfigureAwait(false)).Digests;

    private Task<T> CallAsync<T>(string operation, Func<CallInvoker, CallOptions, AsyncUnaryCall<T>> send,
        CancellationToken cancellationToken) =>
        _calls.CallAsync($"standby.{operation}", operation.Replace('_', ' '), group: 0, client.Options.Timeout,
            (node, options) => send(node, options).ResponseAsync, cancellationToken);
}
