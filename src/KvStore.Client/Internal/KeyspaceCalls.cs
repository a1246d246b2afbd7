using Grpc.Core;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal;

/// <summary>The calls of kvstore.v1.Keyspaces.</summary>
internal sealed class KeyspaceCalls(KvClient client) : IKvKeyspaces
{
    private readonly RetryingCalls _calls = new(client);

    public async Task<KvKeyspaceInfo> CreateAsync(string name, KvKeyspaceOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(name);
        options ??= new KvKeyspaceOptions();
        var request = new CreateKeyspaceRequest
        {
            Name = name, QuotaBytes = ToWire(options.QuotaBytes), IfNotExists = options.IfNotExists,
            RequestId = NewRequestId(), Etcd = options.IsEtcd,
            Sharding = options.Sharding switch
            {
                _ when options.IsEtcd => Sharding.Never,
                KvSharding.Anywhere => Sharding.Anywhere,
                KvSharding.ByPrefix => Sharding.ByPrefix,
                KvSharding.Never => Sharding.Never,
                _ => throw new ArgumentOutOfRangeException(nameof(options), "The sharding mode is not defined."),
            },
        };
        if (options.RequestedOwnLocks is { } ownsLocks) request.OwnLocks = ownsLocks;
        var created = await CallAsync("create", (node, call) => node.CreateAsync(request, call), cancellationToken)
            .ConfigureAwait(false);
        await LearnMapAsync(cancellationToken).ConfigureAwait(false);
        return KvKeyspaceInfo.From(created);
    }

    public Task<IReadOnlyList<KvKeyspaceStatus>> ListAsync(CancellationToken cancellationToken = default) =>
        ListAsync(new ListKeyspacesRequest(), cancellationToken);

    public Task<IReadOnlyList<KvKeyspaceStatus>> ListStaleAsync(CancellationToken cancellationToken = default) =>
        ListAsync(new ListKeyspacesRequest { AllowStale = true }, cancellationToken);

    public async Task<KvKeyspaceInfo> SetQuotaAsync(string name, long? quotaBytes,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(name);
        var request = new SetKeyspaceQuotaRequest { Name = name, QuotaBytes = ToWire(quotaBytes) };
        return KvKeyspaceInfo.From(
            await CallAsync("quota", (node, call) => node.SetQuotaAsync(request, call), cancellationToken)
                .ConfigureAwait(false));
    }

    public async Task<KvKeyspaceInfo> PlaceAsync(string name, KvPlacement? placement,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(name);
        if (placement?.Replicas <= 0)
            throw new ArgumentOutOfRangeException(nameof(placement),
                "The number of replicas must be positive, or null for the default.");
        var request = new PlaceKeyspaceRequest { Name = name, Placement = placement?.ToWire() };
        return KvKeyspaceInfo.From(
            await CallAsync("place", (node, call) => node.PlaceAsync(request, call), cancellationToken)
                .ConfigureAwait(false));
    }

    public Task DropAsync(string name, CancellationToken cancellationToken = default) =>
        DropAsync(name, new KvKeyspaceDropOptions(), cancellationToken);

    public Task DropAsync(KvKeyspaceInfo keyspace, CancellationToken cancellationToken = default) =>
        DropAsync(keyspace, new KvKeyspaceDropOptions(), cancellationToken);

    public Task DropAsync(string name, KvKeyspaceDropOptions options, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(name);
        ArgumentNullException.ThrowIfNull(options);
        return DropAsync(new DropKeyspaceRequest { Name = name, KeepGrants = options.KeepGrants }, cancellationToken);
    }

    public Task DropAsync(KvKeyspaceInfo keyspace, KvKeyspaceDropOptions options,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(keyspace);
        ArgumentNullException.ThrowIfNull(options);
        var request = new DropKeyspaceRequest
        {
            Name = keyspace.Name, KeyspaceId = keyspace.Id, KeepGrants = options.KeepGrants,
        };
        return DropAsync(request, cancellationToken);
    }

    private async Task<IReadOnlyList<KvKeyspaceStatus>> ListAsync(ListKeyspacesRequest request,
        CancellationToken cancellationToken) =>
    [
        .. (await CallAsync("list", (node, call) => node.ListAsync(request, call), cancellationToken)
            .ConfigureAwait(false)).Keyspaces.Select(KvKeyspaceStatus.From),
    ];

    /// <summary>Repeats the request until the drop is complete. Each call is a long poll.</summary>
    private async Task DropAsync(DropKeyspaceRequest request, CancellationToken cancellationToken)
    {
        request.RequestId = NewRequestId();
        var response = await SendAsync().ConfigureAwait(false);
        request.KeyspaceId = response.KeyspaceId;
        try
        {
            while (!response.Done) response = await SendAsync().ConfigureAwait(false);
        }
        catch (KvException e) when (e is KvUnavailableException or KvTimeoutException)
        {
            throw new KvUnavailableException($"{e.Message}. The drop has begun and continues without this client.",
                KvOutcome.Unknown, e);
        }
        await LearnMapAsync(cancellationToken).ConfigureAwait(false);

        Task<DropKeyspaceResponse> SendAsync() =>
            CallAsync("drop", (node, call) => node.DropAsync(request, call), cancellationToken);
    }

    /// <summary>
    /// Refreshes the cluster map. A failure is harmless, because the next call with an outdated route refreshes the map
    /// again.
    /// </summary>
    private Task<Failure?> LearnMapAsync(CancellationToken cancellationToken) =>
        client.Dispatcher.Topology.RefreshAsync().WaitAsync(cancellationToken);

    private static ulong ToWire(long? quotaBytes) => quotaBytes is null or > 0 ? (ulong)(quotaBytes ?? 0)
        : throw new ArgumentOutOfRangeException(nameof(quotaBytes), "A quota must be positive, or null for none.");

    private static ulong NewRequestId() => Ambient.NewId() | 1;

    private Task<T> CallAsync<T>(string operation, Func<Keyspaces.KeyspacesClient, CallOptions, AsyncUnaryCall<T>> send,
        CancellationToken cancellationToken) =>
        _calls.CallAsync($"keyspace.{operation}", $"keyspace {operation}", group: 0, client.Options.Timeout,
            (invoker, options) => send(new Keyspaces.KeyspacesClient(invoker), options).ResponseAsync,
            cancellationToken);
}
