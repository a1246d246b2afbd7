using System.ComponentModel;
using System.Runtime.CompilerServices;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Client.Internal;
using KvStore.Protocol.V1;
using MigrationClient = KvStore.Protocol.V1.Migration.MigrationClient;

namespace KvStore.Client.Migration;

/// <summary>
/// The calls on which <c>kvctl etcd migrate</c> is built. They fill an etcd keyspace with keys that keep their
/// revisions, versions and lease ids. All calls are idempotent and require the permission to administer the cluster.
/// Thread-safe.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class KvMigrations
{
    private readonly KvClient _client;
    private readonly RetryingCalls _calls;

    internal KvMigrations(KvClient client) => (_client, _calls) = (client, new RetryingCalls(client));

    /// <summary>Returns the state of the keyspace's migration.</summary>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="KvPreconditionFailedException">The keyspace is not an etcd keyspace.</exception>
    public Task<KvMigrationStatus> DescribeAsync(string keyspace, CancellationToken cancellationToken = default) =>
        CallAsync("describe", keyspace,
            (node, options) => node.DescribeAsync(new DescribeMigrationRequest { Keyspace = keyspace }, options),
            cancellationToken);

    /// <summary>
    /// Closes an empty keyspace to clients and discards its history. If a migration is in progress, the call only
    /// returns its state.
    /// </summary>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="source">A name of the source, by which the caller recognizes the migration later.</param>
    /// <param name="baseRevision">The revision of the initial copy.</param>
    /// <param name="cancellationToken">Cancels the call, which may still take effect.</param>
    /// <exception cref="KvPreconditionFailedException">The keyspace has keys or leases.</exception>
    public Task<KvMigrationStatus> BeginAsync(string keyspace, string source, ulong baseRevision,
        CancellationToken cancellationToken = default)
    {
        var request = new BeginMigrationRequest { Keyspace = keyspace, Source = source, BaseRevision = baseRevision };
        return CallAsync("begin", keyspace, (node, options) => node.BeginAsync(request, options), cancellationToken);
    }

    /// <summary>Stores the writes of a batch that are not stored yet.</summary>
    /// <param name="migration">The migration.</param>
    /// <param name="batch">The writes.</param>
    /// <param name="cancellationToken">Cancels the call, which may still take effect.</param>
    /// <exception cref="KvPreconditionFailedException">
    /// Earlier writes are missing, or the migration was abandoned.
    /// </exception>
    /// <exception cref="KvInvalidArgumentException">A key or a value exceeds the cluster's limits.</exception>
    public Task<KvMigrationStatus> LoadAsync(KvMigrationStatus migration, KvMigrationBatch batch,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(migration);
        ArgumentNullException.ThrowIfNull(batch);
        var request = new LoadRecordsRequest
        {
            Keyspace = migration.Keyspace, Id = migration.Id, After = batch.After, Skip = batch.Skip,
            Through = batch.Through, Records = { batch.Entries.Select(ToRecord) },
        };
        if (_client.Dispatcher.Topology.LimitsOf(migration.Keyspace)
            ?.RequestRefusal("The batch of writes", request.CalculateSize()) is { } refusal)
            return Task.FromException<KvMigrationStatus>(new KvInvalidArgumentException(refusal));
        return CallAsync("load", migration.Keyspace, (node, options) => node.LoadAsync(request, options),
            cancellationToken);
    }

    /// <summary>Grants the source's leases with their full TTL, and opens the keyspace to clients.</summary>
    /// <param name="migration">The migration. Its revision must be the last revision of the source.</param>
    /// <param name="leaseSeconds">The TTL of each lease in seconds.</param>
    /// <param name="cancellationToken">Cancels the call, which may still take effect.</param>
    /// <exception cref="KvPreconditionFailedException">
    /// The keyspace has another revision, a key's lease is missing, or the migration was abandoned.
    /// </exception>
    public Task<KvMigrationStatus> CompleteAsync(KvMigrationStatus migration,
        IReadOnlyDictionary<KvLeaseId, long> leaseSeconds, CancellationToken cancellationToken = default) =>
        CompleteAsync(migration, leaseSeconds, hasBaseWrites: false, cancellationToken);

    /// <inheritdoc cref="CompleteAsync(KvMigrationStatus, IReadOnlyDictionary{KvLeaseId, long}, CancellationToken)"/>
    /// <param name="hasBaseWrites">Whether all writes of the base revision were loaded, and none is a deletion.
    /// Watches can then start at that revision.</param>
    [OverloadResolutionPriority(-1)]
    public Task<KvMigrationStatus> CompleteAsync(KvMigrationStatus migration,
        IReadOnlyDictionary<KvLeaseId, long> leaseSeconds, bool hasBaseWrites,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(migration);
        ArgumentNullException.ThrowIfNull(leaseSeconds);
        var request = new CompleteMigrationRequest
        {
            Keyspace = migration.Keyspace, Id = migration.Id, Revision = migration.Revision,
            HasBaseWrites = hasBaseWrites,
        };
        foreach (var (lease, seconds) in leaseSeconds)
            request.Leases.Add(new MigratedLease { Id = lease.Value, TtlSeconds = (ulong)seconds });
        return CallAsync("complete", migration.Keyspace, (node, options) => node.CompleteAsync(request, options),
            cancellationToken);
    }

    /// <summary>Discards the loaded keys, and opens the empty keyspace to clients.</summary>
    /// <param name="migration">The migration.</param>
    /// <param name="cancellationToken">Cancels the call, which may still take effect.</param>
    /// <exception cref="KvPreconditionFailedException">The migration has been completed.</exception>
    public Task<KvMigrationStatus> AbandonAsync(KvMigrationStatus migration,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(migration);
        var request = new AbandonMigrationRequest { Keyspace = migration.Keyspace, Id = migration.Id };
        return CallAsync("abandon", migration.Keyspace, (node, options) => node.AbandonAsync(request, options),
            cancellationToken);
    }

    private static KeyValue ToRecord(KvEntry entry) => new()
    {
        Key = UnsafeByteOperations.UnsafeWrap(entry.Key.Memory),
        Value = UnsafeByteOperations.UnsafeWrap(entry.Value.Memory), CreateRevision = entry.CreateRevision,
        ModRevision = entry.ModRevision, Version = entry.Version, Lease = entry.Lease.Value,
    };

    private async Task<KvMigrationStatus> CallAsync(string step, string keyspace,
        Func<MigrationClient, CallOptions, AsyncUnaryCall<MigrationStatus>> send, CancellationToken cancellationToken)
    {
        var group = _client.Dispatcher.Topology.Current.Find(keyspace, [])?.Group.GroupId ?? 0;
        var status = await _calls.CallAsync($"migration.{step}", $"{step} migration", group, _client.Options.Timeout,
            (node, options) => send(new MigrationClient(node), options).ResponseAsync, cancellationToken)
            .ConfigureAwait(false);
        return new KvMigrationStatus(keyspace, status.Id, status.Source, status.BaseRevision, status.Revision,
            status.Completed, (long)status.Keys) { Protection = (KvKeyspaceProtection)status.Protection };
    }
}
