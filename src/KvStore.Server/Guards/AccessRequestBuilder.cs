using Google.Protobuf;
using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Protocol.V1.Locking;
using KvStore.Raft;
using KvStore.Server.Access;
using KvStore.Server.Forwarding;
using KvStore.Server.Keys;
using KvStore.Server.Requests;
using KvStore.StateMachine.Sessions;
using KvStore.StateMachine.Users;
using KeyBounds = KvStore.Storage.Engine.KeyBounds;

namespace KvStore.Server.Guards;

/// <summary>Fills an access request with the keys or the subject that a decoded gRPC request touches.</summary>
internal sealed class AccessRequestBuilder(RangeResolver ranges, QueriedPrefixes queried)
{
    /// <exception cref="NodeException">The request cannot be executed, regardless of the caller.</exception>
    public void Fill(AccessRequest access, Caller caller, object request)
    {
        if (access.Scope == Scope.Keys) FillKeys(access, caller, request);
        else access.Subject = AuditSubjects.Of(request);
        if (request is SetPasswordRequest password) access.Scope = ScopeOf(password, caller);
        if (request is TopRequest top) access.KeysInPlaceOfScope = KeysOf(top);
        // The pages and their tokens name keys of any keyspace.
        if (request is ListLostKeysRequest or AcceptLossRequest)
            new KeyAccessBuilder(access, UserTable.AllKeyspaces).Prefix("scan", KeyPermissions.Read, ByteString.Empty);
    }

    /// <summary>Whether the request's keys follow from the definition of an index, which may be new.</summary>
    public static bool DependsOnIndex(object? request) =>
        request is QueryIndexRequest { Filter.Equal.Count: > 0 } or CountIndexRequest { Filter.Equal.Count: > 0 };

    /// <summary>Fills the access request again, after this node has learned of all indexes.</summary>
    /// <exception cref="NodeException">The meta group did not answer.</exception>
    public async Task RefillAsync(AccessRequest access, object request, RequestContext context)
    {
        await queried.CatchUpAsync(context).ConfigureAwait(false);
        access.Keys.Clear();
        Fill(access, context.Caller, request);
    }

    /// <summary>
    /// Users may change their own password if they signed in with a password. A certificate is not enough, because the
    /// new password would remain valid after the certificate expires.
    /// </summary>
    public static Scope ScopeOf(SetPasswordRequest request, Caller caller) =>
        request.HasPassword && caller.Kind == CallerKind.Token && request.Name == caller.Name
            ? Scope.User : Scope.Users;

    /// <summary>Returns the keys to which a report is limited, or null if it covers all keyspaces.</summary>
    private static KeyAccess? KeysOf(TopRequest top) => top is { Keyspace.Length: 0, Prefix.IsEmpty: true } ? null
        : new KeyAccess("measure", KeyPermissions.Read, RangeResolver.OrDefault(top.Keyspace), top.Prefix.Memory,
            KeyBounds.Prefix(top.Prefix.Span).End);

    private void FillKeys(AccessRequest access, Caller caller, object request)
    {
        switch (request)
        {
            case GetRequest r: In(r.Keyspace, r.Route).Get(r.Key.Memory); break;
            case PutRequest r: Write(r.Keyspace, r.Route, r.WriteId, r.Fence).Put(r.Key.Memory); break;
            case DeleteRequest r: Write(r.Keyspace, r.Route, r.WriteId, r.Fence).Delete(r.Key.Memory); break;
            case IncrementRequest r: Write(r.Keyspace, r.Route, r.WriteId, r.Fence).Increment(r.Key.Memory); break;
            case LoadRequest r: Write(r.Keyspace, r.Route, r.WriteId, r.Fence).Load(r); break;
            case TransactionRequest r:
                Write(r.Keyspace, r.Route, r.WriteId, r.Fence).Transaction(r, caller.Kind);
                break;
            case CompareAndSwapRequest r:
                Write(r.Keyspace, r.Route, r.WriteId, r.Fence).CompareAndSwap(r.Key.Memory);
                break;
            case WriteInOrderRequest r: WriteEach(r.Keyspace, r.Key, r.Batch ?? new()); break;
            case ScanRequest r: In(r.Keyspace, ScanService.RouteOf(r)).Scan(r); break;
            case SnapshotRequest r: KeyAccessBuilder.Snapshot(access, r); break;
            case HoldSnapshotRequest r: KeyAccessBuilder.Snapshot(access, r.Snapshot ?? new()); break;
            case ReserveKeysRequest r: In(r.Keyspace, route: null).Reserve(r.Intervals); break;
            case SizesRequest r: In(r.Keyspace, route: null).Measure(r.Intervals); break;
            case TakeTurnRequest r: In(r.Keyspace, route: null).TakeTurn(r); break;
            case CompactRequest r: In(r.Keyspace, route: null).Compact(); break;
            case CreateIndexRequest r: Index("create-index", KeyPermissions.ReadWrite, r.Definition?.Index); break;
            case DropIndexRequest r: Index("drop-index", KeyPermissions.ReadWrite, r.Index); break;
            case VerifyIndexRequest { Repair: true } r: Index("repair-index", KeyPermissions.ReadWrite, r.Index); break;
            case VerifyIndexRequest r: Index("verify-index", KeyPermissions.Read, r.Index); break;
            case DescribeIndexRequest r: Index("describe-index", KeyPermissions.Read, r.Index); break;
            case QueryIndexRequest r: Query(r.Index, r.Filter); break;
            case CountIndexRequest r: Query(r.Index, r.Filter); break;
            case DescribeHistoryRequest r: access.Keyspace = RangeResolver.OrDefault(r.Keyspace); break;
            case LeaseGrantRequest { InKeyspace: true } r:
                access.Keyspace = RangeResolver.OrDefault(r.Keyspace);
                break;
            case LeaseTimeToLiveRequest { Keyspace.Length: > 0 } r: access.Keyspace = r.Keyspace; break;
            case AcquireLockRequest r:
                KeyAccessBuilder.Lock(access, KeyPermissions.Write, r.Name);
                Session(r.WriteId);
                break;
            case ReleaseLockRequest r: KeyAccessBuilder.Lock(access, KeyPermissions.Write, r.Name); break;
            case WithdrawClaimRequest r: KeyAccessBuilder.Lock(access, KeyPermissions.Write, r.Name); break;
            case ProclaimRequest r: KeyAccessBuilder.Lock(access, KeyPermissions.Write, r.Name); break;
            case DescribeLockRequest r: KeyAccessBuilder.Lock(access, KeyPermissions.Read, r.Name); break;
            case LeaderRequest r: KeyAccessBuilder.Lock(access, KeyPermissions.Read, r.Name); break;
            // No keys are added, because the service itself omits the locks that the caller may not read.
            case ListLocksRequest: break;
            case OpenSessionRequest { WriteId: { } id } r:
                access.Keyspace = RangeResolver.OrDefault(r.Keyspace);
                Session(id);
                break;
            // LeaseAccess checks the ownership of leases, because only a lease's group knows the owner.
            case OpenSessionRequest or LeaseGrantRequest or LeaseRevokeRequest or LeaseTimeToLiveRequest
                or LeaseListRequest:
                break;
            default: access.Scope = Scope.Denied; break;
        }

        KeyAccessBuilder In(string keyspace, Route? route) => new(access, ranges.KeyspaceOf(keyspace, route));

        KeyAccessBuilder Write(string keyspace, Route? route, WriteId? id, Fence? fence)
        {
            Session(id);
            if (fence is not null) KeyAccessBuilder.Lock(access, KeyPermissions.Write, fence.Lock);
            return In(keyspace, route);
        }

        void WriteEach(string keyspace, ByteString routingKey, Batch batch)
        {
            KeyAccessBuilder.Session(access, new SessionId(new GroupId(batch.SessionGroup), batch.SessionIndex));
            access.Keyspace = ranges.KeyspaceOf(keyspace, batch.Route);
            foreach (var each in batch.Operations)
            {
                var keys = Write(keyspace, batch.Route, id: null, each.Fence);
                if (each.Put is { } put) keys.Put(put.Key.Memory);
                else if (each.Delete is { } delete) keys.Delete(delete.Key.Memory);
                else if (each.CompareAndSwap is { } swap) keys.CompareAndSwap(swap.Key.Memory);
                else if (each.Increment is { } increment) keys.Increment(increment.Key.Memory);
                else if (each.Transaction is { } transaction) keys.Transaction(transaction);
                else access.Scope = Scope.Denied;
            }

            // The outcome shows whether the routing key is in the range of the writes, so it needs a permission too.
            var isWritten = access.Keys.Exists(key => key.Keyspace == access.Keyspace && key.End is null
                && key.Key.Span.SequenceEqual(routingKey.Span));
            if (!isWritten) In(keyspace, batch.Route).Put(routingKey.Memory);
        }

        void Index(string operation, KeyPermissions rights, IndexName? index) =>
            In(index?.Keyspace ?? "", route: null).Prefix(operation, rights, index?.Prefix ?? ByteString.Empty);

        void Query(IndexName? index, IndexFilter? filter) =>
            In(index?.Keyspace ?? "", route: null).Prefix("query", KeyPermissions.Read, queried.Of(index, filter));

        void Session(WriteId? id)
        {
            if (id is not null)
                KeyAccessBuilder.Session(access, new SessionId(new GroupId(id.SessionGroup), id.SessionIndex));
        }
    }
}
