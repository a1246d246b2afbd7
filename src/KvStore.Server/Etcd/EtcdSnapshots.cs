using Google.Protobuf;
using Grpc.Core;
using KvStore.Etcd;
using KvStore.Etcd.Snapshots;
using KvStore.Etcd.V3;
using KvStore.Node;
using KvStore.Node.Reads;
using KvStore.Server.Access;
using KvStore.Server.Accounts;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;
using Native = KvStore.Protocol.V1;
using RecordId = KvStore.Storage.Engine.RecordId;
using StoredRecord = KvStore.Storage.Engine.StoredRecord;

namespace KvStore.Server.Etcd;

/// <summary>Streams a keyspace from this node's replica as a snapshot file that etcd can restore.</summary>
internal sealed class EtcdSnapshots(ReadPath reads, EtcdKeyspaces keyspaces, EtcdHeaders headers,
    NestedCalls native,
    AccessGate gate, EtcdAccounts accounts)
{
    /// <summary>
    /// The snapshot stream is aborted if the client reads nothing for this long, so that the history that the snapshot
    /// pins can be compacted.
    /// </summary>
    private static readonly TimeSpan ReaderTimeout = TimeSpan.FromSeconds(60);

    /// <summary>
    /// The maximum number of concurrent snapshots, because each one keeps its leases and a minimum number of sorted
    /// record ids in memory. Further calls wait.
    /// </summary>
    private const int ConcurrentMax = 16;

    private readonly SemaphoreSlim _slots = new(ConcurrentMax);

    public async Task SendAsync(IServerStreamWriter<SnapshotResponse> responses, RequestContext context)
    {
        var (keyspace, cancellationToken) = (keyspaces.Of(context), context.CancellationToken);
        // The scan is authorized and audited as a read of the whole keyspace.
        await native.CallAsync<Native.ScanRequest, Native.ScanResponse>(
            new() { Keyspace = keyspace.Name, Consistency = Native.Consistency.Follower, Limit = 1 }, context)
            .ConfigureAwait(false);
        await _slots.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            await SendAsync(keyspace, responses, context).ConfigureAwait(false);
        }
        finally
        {
            _slots.Release();
        }
    }

    private async Task SendAsync(EtcdKeyspace keyspace, IServerStreamWriter<SnapshotResponse> responses,
        RequestContext context)
    {
        var cancellationToken = context.CancellationToken;
        var saved = await ReadAccountsAsync(keyspace, context).ConfigureAwait(false);
        using var pinned = await reads.PinHistoryAsync(keyspace.Route, cancellationToken).ConfigureAwait(false);
        var leases = pinned.Leases.Select(lease => new StoredLease
        {
            Id = (long)lease.Id.Value, Ttl = Math.Max(1, (long)Math.Ceiling(lease.TimeToLive.TotalSeconds)),
        });
        var content = new SnapshotContent((long)pinned.Revision.Value, (long)pinned.Oldest.Value,
            pinned.Records().Select(each => ToEtcd(each.Id, each.Record)), [.. leases]) { Accounts = saved };
        var header = headers.Of(keyspace, content.Revision);
        try
        {
            await foreach (var part in new SnapshotWriter(content).WriteAsync(cancellationToken).ConfigureAwait(false))
            {
                (part.Header, part.Version) = (header, EtcdStatus.Version);
                await responses.WriteAsync(part, cancellationToken)
                    .WaitAsync(ReaderTimeout, Ambient.Time, cancellationToken).ConfigureAwait(false);
                gate.RateLimiter?.ChargeResponse(keyspace.Caller with { IsForwarded = false }, part.Blob.Length);
            }
        }
        catch (TimeoutException)
        {
            throw EtcdError.TimedOut.ToException();
        }
    }

    /// <summary>Password hashes are revealed only to the keyspace's root and to a backup administrator.</summary>
    private async Task<SnapshotAccounts> ReadAccountsAsync(EtcdKeyspace keyspace, RequestContext context)
    {
        var auth = await accounts.ReadAsync(keyspace.Name, context.CancellationToken).ConfigureAwait(false);
        var users = auth.Users.Select(user => new StoredUser
        {
            Name = user.Name, PasswordHash = user.PasswordHash, Roles = { user.Roles },
            Options = new() { NoPassword = user.NoPassword },
        });
        var roles = auth.Roles.Select(role => new StoredRole
        {
            Name = role.Name,
            Permissions =
            {
                role.Permissions.Select(each => new Permission
                {
                    PermType = (Permission.Types.Type)each.Type, Key = each.Key, RangeEnd = each.RangeEnd,
                }),
            },
        });
        var saved = new SnapshotAccounts(auth.Enabled, auth.Revision, [.. users], [.. roles]);
        if (saved.IsEmpty) return saved;
        var access = new AccessRequest(context.MethodName, Scope.Backups)
        {
            AllowsEtcdRoot = true, IsRelayedUnchecked = true, Operations = 0,
        };
        return await gate.DecideAsync(keyspace.Caller, access, context.CancellationToken).ConfigureAwait(false)
            is { } refusal ? throw new NodeException(refusal) : saved;
    }

    /// <summary>
    /// Converts a stored record. A key version that wrapped around to 0 under an earlier release is reported as 1,
    /// because version 0 marks a deletion.
    /// </summary>
    private static KeyValue ToEtcd(RecordId id, byte[] bytes)
    {
        var record = StoredRecord.Parse(bytes, id);
        return new KeyValue
        {
            Key = ByteString.CopyFrom(record.Key), Value = ByteString.CopyFrom(record.Value),
            CreateRevision = (long)record.Create.Value, ModRevision = (long)record.Modified.Value,
            Version = record.IsTombstone ? 0 : Math.Max(1, (long)record.Version), Lease = (long)record.Lease,
        };
    }
}
