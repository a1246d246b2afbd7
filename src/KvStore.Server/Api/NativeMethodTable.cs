using Grpc.Core;
using KvStore.Protocol.V1.Locking;
using KvStore.Server.Backups;
using KvStore.Server.Diagnostics;
using KvStore.Server.Grpc;
using KvStore.Server.Indexes;
using KvStore.Server.Keys;
using KvStore.Server.Keyspaces;
using KvStore.Server.Leases;
using KvStore.Server.Locks;
using KvStore.Server.Membership;
using KvStore.Server.Methods;
using KvStore.Server.Metrics;
using KvStore.Server.Migration;
using KvStore.Server.Ranges;
using KvStore.Server.Session;
using KvStore.Server.UserManagement;
using KvStore.Server.Watches;
using static KvStore.Server.Methods.AccessRule;
using static KvStore.Server.Methods.CallEffect;
using static KvStore.Server.Methods.MemoryClass;
using static KvStore.Server.Methods.ServedBy;
using static KvStore.Server.Methods.TimeLimit;
using LockOperations = KvStore.Node.Locks.LockOperations;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Server.Api;

/// <summary>
/// Declares each method of the native API: its handler, effect, permission, time limit, memory class and serving node.
/// </summary>
internal static class NativeMethodTable
{
    public static readonly ServiceMethods<(KvService Kv, SessionService Raw)> Kv = new(ApiKind.Native,
        binder =>
        {
            V1.Kv.BindService(binder, null);
            // The session works on raw bytes, so it replaces the generated method.
            binder.AddMethod(RawMessages.Session, (DuplexStreamingServerMethod<RawRequest, RawResponse>?)null);
        },
        [
            new(s => s.Kv.Get, Reads, OnKeys, Short, KeyData, Routed) { InFrames = true },
            new(s => s.Kv.Put, Writes, OnKeys, Short, KeyData, Routed)
                { InFrames = true, Bulk = BulkLoad.IfMarked, EffectOfId = Id<V1.PutRequest>(r => r.WriteId) },
            new(s => s.Kv.Delete, Writes, OnKeys, Short, KeyData, Routed)
                { InFrames = true, EffectOfId = Id<V1.DeleteRequest>(r => r.WriteId) },
            new(s => s.Kv.CompareAndSwap, Writes, OnKeys, Short, KeyResults, Routed)
                { InFrames = true, EffectOfId = Id<V1.CompareAndSwapRequest>(r => r.WriteId) },
            new(s => s.Kv.Increment, Writes, OnKeys, Short, KeyData, Routed)
                { InFrames = true, EffectOfId = Id<V1.IncrementRequest>(r => r.WriteId) },
            new(s => s.Kv.Load, Writes, OnKeys, Short, KeyData, Routed)
                { Bulk = BulkLoad.IfMarked, EffectOfId = Id<V1.LoadRequest>(r => r.WriteId) },
            new(s => s.Kv.Transaction, Writes, OnKeys, Short, KeyResults, Routed)
                { InFrames = true, EffectOfId = Id<V1.TransactionRequest>(r => r.WriteId) },
            new(s => s.Kv.WriteInOrder, Writes, OnKeys, Short, KeyResults, Routed)
                { EffectOfId = Id<V1.WriteInOrderRequest>(OrderedWrites.FirstIdOf) },
            new(s => s.Kv.Snapshot, Reads, OnRevisions, Short, KeyData, Receiver),
            new(s => s.Kv.HoldSnapshot, Idempotent, OnRevisions, Short, KeyData, Receiver) { ContinuesWork = true },
            new(s => s.Kv.ReserveKeys, Writes, OnKeys, Short, KeyData, Receiver),
            new(s => s.Kv.TakeTurn, Idempotent, OnKeys, Unlimited, KeyData, Routed),
            new(s => s.Kv.Scan, Reads, OnKeys, Short, KeyData, Routed),
            new(s => s.Kv.Compact, Writes, OnKeys, Short, KeyData, Receiver),
            new(s => s.Kv.DescribeHistory, Reads, OnRevisions, Short, KeyData, Routed) { InFrames = true },
            new(s => s.Kv.OpenSession, Idempotent, OnKeys, Short, KeyData, Routed)
                { InFrames = true, EffectOfId = Id<V1.OpenSessionRequest>(r => r.WriteId) },
            // Each batch is authorized separately.
            new(s => s.Raw.Session, Writes, AnyUser, Unlimited, KeyData, Receiver),
        ]);

    public static readonly ServiceMethods<WatchService> Watch = new(ApiKind.Native,
        binder => V1.Watch.BindService(binder, null),
        [
            // Each watch is authorized separately.
            new(s => s.Watch, Reads, AnyUser, Unlimited, KeyData, Routed) { ClosesItself = true },
        ]);

    public static readonly ServiceMethods<LockService> Lock = new(ApiKind.Native,
        binder => V1.Locking.Lock.BindService(binder, null),
        [
            new(s => s.Acquire, Writes, OnKeys, Short, LockWait, LockHome)
                { LockOf = r => ((AcquireLockRequest)r).Name },
            new(s => s.Release, Writes, Unthrottled, Short, Control, Receiver),
            new(s => s.Withdraw, Writes, Unthrottled, Short, Control, Receiver),
            new(s => s.Describe, Reads, OnKeys, Short, Control, LockHome)
                { LockOf = r => ((DescribeLockRequest)r).Name },
            new(s => s.List, Reads, OnKeys, Short, Listing, LockHome) { LockOf = _ => LockOperations.AnyName },
        ]);

    public static readonly ServiceMethods<ElectionService> Election = new(ApiKind.Native,
        binder => V1.Locking.Election.BindService(binder, null),
        [
            new(s => s.Campaign, Writes, OnKeys, Short, LockWait, LockHome)
                { LockOf = r => ((AcquireLockRequest)r).Name },
            new(s => s.Proclaim, Writes, OnKeys, Short, Control, Receiver),
            new(s => s.Resign, Writes, Unthrottled, Short, Control, Receiver),
            new(s => s.Leader, Reads, OnKeys, Short, Control, LockHome) { LockOf = r => ((LeaderRequest)r).Name },
            new(s => s.Observe, Reads, OnKeys, Unlimited, Control, LockHome)
                { LockOf = r => ((LeaderRequest)r).Name },
        ]);

    public static readonly ServiceMethods<LeaseService> Lease = new(ApiKind.Native,
        binder => V1.Lease.BindService(binder, null),
        [
            new(s => s.Grant, Writes, OnKeys, Short, Control, Receiver),
            new(s => s.KeepAlive, Idempotent, Unthrottled, Unlimited, Control, Receiver),
            new(s => s.Revoke, Writes, Unthrottled, Short, Control, Receiver),
            new(s => s.TimeToLive, Reads, OnRevisions, Short, Listing, Routed),
            new(s => s.List, Reads, OnKeys, Short, Listing, Routed),
        ]);

    public static readonly ServiceMethods<BackupService> Backup = new(ApiKind.Native,
        binder => V1.Backup.BindService(binder, null),
        [
            new(s => s.ReadRange, Reads, BackupAdmin, Unlimited, KeyData, Routed),
            new(s => s.Snapshot, Reads, BackupAdmin, Long, KeyData, Receiver),
            new(s => s.HoldSnapshot, Idempotent, BackupAdmin, Long, KeyData, Receiver),
            new(s => s.StartAbove, Writes, ClusterAdmin, Long, KeyData, Receiver),
            new(s => s.PrepareRestore, Writes, ClusterAdmin, Long, KeyData, Receiver),
            new(s => s.HoldHistory, Writes, BackupAdmin, Long, KeyData, Receiver),
            new(s => s.ReadChanges, Reads, BackupAdmin, Long, KeyResults, Routed),
            new(s => s.ReleaseHistory, Writes, BackupAdmin, Long, KeyData, Receiver),
            new(s => s.RecordBackup, Writes, BackupAdmin, Long, KeyData, Receiver),
        ]);

    public static readonly ServiceMethods<StandbyService> Standby = new(ApiKind.Native,
        binder => V1.Standby.BindService(binder, null),
        [
            new(s => s.GetRole, Reads, StandbyAdmin, Long, Control, Receiver),
            new(s => s.SetRole, Writes, StandbyAdmin, Long, Control, Receiver),
            new(s => s.Replicate, Writes, StandbyAdmin, Long, Control, Receiver),
            new(s => s.CloseReplaced, Writes, BackupAdmin, Long, Control, Receiver),
        ]);

    public static readonly ServiceMethods<ClusterService> Cluster = new(ApiKind.Native,
        binder => V1.Cluster.BindService(binder, null),
        [
            new(s => s.GetMap, Reads, Discovery, Long, Control, NamedNode) { ServesBeforeRaise = true },
            new(s => s.Probe, Reads, Discovery, Long, Control, NamedNode) { ServesBeforeRaise = true },
            new(s => s.Status, Reads, AnyAdmin, Long, Control, NamedNode) { ServesBeforeRaise = true },
            new(s => s.TransferLeadership, Writes, ClusterAdmin, Long, Control, NamedNode) { ServesBeforeRaise = true },
            new(s => s.Verify, Idempotent, ClusterAdmin, Long, Control, NamedNode),
            new(s => s.RewriteFiles, Idempotent, ClusterAdmin, Long, Control, NamedNode),
        ]);

    public static readonly ServiceMethods<MembersService> Members = new(ApiKind.Native,
        binder => V1.Members.BindService(binder, null),
        [
            new(s => s.AddNode, Writes, ClusterAdmin, Long, Control, MembershipLeader),
            new(s => s.DrainNode, Writes, ClusterAdmin, Long, Control, MembershipLeader),
            new(s => s.UndrainNode, Writes, ClusterAdmin, Long, Control, MembershipLeader),
            new(s => s.SetLeaderEviction, Writes, ClusterAdmin, Long, Control, MembershipLeader),
            new(s => s.RemoveNode, Writes, ClusterAdmin, Long, Control, MembershipLeader),
            new(s => s.ReseedReplica, Writes, ClusterAdmin, Long, Control, MembershipLeader),
            new(s => s.ReplaceNode, Writes, ClusterAdmin, Long, Control, MembershipLeader),
            new(s => s.RaiseClusterVersion, Writes, ClusterAdmin, Long, Control, MembershipLeader)
                { ServesBeforeRaise = true },
        ]);

    public static readonly ServiceMethods<RangesService> Ranges = new(ApiKind.Native,
        binder => V1.Ranges.BindService(binder, null),
        [
            new(s => s.List, Reads, AnyAdmin, Long, Listing, Receiver),
            new(s => s.Split, Writes, ClusterAdmin, Long, Control, Routed)
                { EffectOfId = Id<V1.SplitRangeRequest>(r => r.RequestId) },
            new(s => s.Move, Writes, ClusterAdmin, Long, Control, Routed)
                { EffectOfId = Id<V1.MoveRangeRequest>(r => r.RequestId) },
            new(s => s.Merge, Writes, ClusterAdmin, Long, Control, Routed)
                { EffectOfId = Id<V1.MergeRangesRequest>(r => r.RequestId) },
            new(s => s.Spread, IdempotentChange, ClusterAdmin, Long, Control, MetaLeader),
            new(s => s.GetBalance, Reads, AnyAdmin, Long, Control, MetaLeader),
            new(s => s.SetBalancing, IdempotentChange, ClusterAdmin, Long, Control, MetaLeader),
        ]);

    public static readonly ServiceMethods<KeyspacesService> Keyspaces = new(ApiKind.Native,
        binder => V1.Keyspaces.BindService(binder, null),
        [
            new(s => s.Create, Writes, ClusterAdmin, Long, Control, MetaLeader)
                { EffectOfId = Id<V1.CreateKeyspaceRequest>(r => r.RequestId) },
            new(s => s.List, Reads, AnyAdmin, Long, Listing, Receiver),
            new(s => s.Describe, Reads, AnyUser, Long, Control, Receiver),
            new(s => s.SetQuota, IdempotentChange, ClusterAdmin, Long, Control, MetaLeader),
            new(s => s.Place, IdempotentChange, ClusterAdmin, Long, Control, MetaLeader),
            new(s => s.Drop, Writes, ClusterAdmin, Long, Control, MetaLeader)
                { EffectOfId = Id<V1.DropKeyspaceRequest>(r => r.RequestId) },
        ]);

    public static readonly ServiceMethods<IndexesService> Indexes = new(ApiKind.Native,
        binder => V1.Indexes.BindService(binder, null),
        [
            new(s => s.Create, Writes, OnKeys, Long, Control, Receiver),
            new(s => s.Describe, Reads, OnKeys, Long, Control, Receiver),
            // The handler omits the indexes that the caller may not read.
            new(s => s.List, Reads, AnyUser, Long, Listing, Receiver),
            new(s => s.Query, Reads, OnKeys, Long, KeyData, Receiver),
            new(s => s.Count, Reads, OnKeys, Long, KeyData, Receiver),
            new(s => s.Verify, Writes, OnKeys, Long, KeyData, Receiver),
            new(s => s.Drop, Writes, OnKeys, Long, Control, Receiver),
        ]);

    public static readonly ServiceMethods<MigrationService> Migration = new(ApiKind.Native,
        binder => V1.Migration.BindService(binder, null),
        [
            new(s => s.Describe, Reads, ClusterAdmin, Long, Control, Receiver),
            new(s => s.Begin, Writes, ClusterAdmin, Long, Control, Receiver),
            new(s => s.Load, Writes, ClusterAdmin, Long, Control, Receiver) { Bulk = BulkLoad.Always },
            new(s => s.Complete, Writes, ClusterAdmin, Long, Control, Receiver),
            new(s => s.Abandon, Writes, ClusterAdmin, Long, Control, Receiver),
        ]);

    public static readonly ServiceMethods<RecoveryService> Recovery = new(ApiKind.Native,
        binder => V1.Recovery.BindService(binder, null),
        [
            new(s => s.TakeOver, Writes, RecoveryAdmin, Long, Control, Receiver) { ServesBeforeRaise = true },
            new(s => s.ListHeldRanges, Reads, RecoveryAdmin, Long, Control, Receiver) { ServesBeforeRaise = true },
            new(s => s.ListLostKeys, Reads, ClusterAdmin, Long, Control, Receiver),
            new(s => s.AcceptLoss, Idempotent, ClusterAdmin, Long, Control, Receiver),
        ]);

    public static readonly ServiceMethods<UsersService> Users = new(ApiKind.Native,
        binder => V1.Users.BindService(binder, null),
        [
            new(s => s.SignIn, Reads, Anybody, Long, Control, Receiver) { ServesBeforeRaise = true },
            new(s => s.WhoAmI, Reads, AnyUser, Long, Control, Receiver) { ServesBeforeRaise = true },
            new(s => s.List, Reads, UserAdmin, Long, Listing, Receiver),
            new(s => s.Export, Reads, BackupAdmin, Long, Control, Receiver),
            new(s => s.Initialize, Writes, UserAdmin, Long, Control, Receiver),
            new(s => s.AddUser, Writes, UserAdmin, Long, Control, Receiver),
            new(s => s.DeleteUser, Writes, UserAdmin, Long, Control, Receiver),
            new(s => s.SetPassword, Writes, UserAdmin, Long, Control, Receiver),
            new(s => s.GrantRole, Writes, UserAdmin, Long, Control, Receiver),
            new(s => s.RevokeRole, Writes, UserAdmin, Long, Control, Receiver),
            new(s => s.AddRole, Writes, UserAdmin, Long, Control, Receiver),
            new(s => s.DeleteRole, Writes, UserAdmin, Long, Control, Receiver),
            new(s => s.GrantRights, Writes, UserAdmin, Long, Control, Receiver),
            new(s => s.RevokeRights, Writes, UserAdmin, Long, Control, Receiver),
            new(s => s.Import, Writes, UserAdmin, Long, Control, Receiver),
            new(s => s.ImportEtcdAuth, Writes, UserAdmin, Long, Control, Receiver),
            new(s => s.TrustIssuer, Writes, UserAdmin, Long, Control, Receiver),
            new(s => s.RemoveIssuer, Writes, UserAdmin, Long, Control, Receiver),
            new(s => s.AddIssuerRule, Writes, UserAdmin, Long, Control, Receiver),
            new(s => s.RemoveIssuerRule, Writes, UserAdmin, Long, Control, Receiver),
            new(s => s.RevokeCertificate, Writes, UserAdmin, Long, Control, Receiver),
            new(s => s.UnrevokeCertificate, Writes, UserAdmin, Long, Control, Receiver),
        ]);

    public static readonly ServiceMethods<MonitoringService> Monitoring = new(ApiKind.Native,
        binder => V1.Monitoring.BindService(binder, null),
        [
            new(s => s.Metrics, Reads, AnyAdmin, Long, Control, NamedNode) { ServesBeforeRaise = true },
        ]);

    public static readonly ServiceMethods<DiagnosticsService> Diagnostics = new(ApiKind.Native,
        binder => V1.Diagnostics.BindService(binder, null),
        [
            new(s => s.Clock, Reads, AnyAdmin, Long, Control, NamedNode) { ServesBeforeRaise = true },
            new(s => s.Events, Reads, AnyAdmin, Long, Control, NamedNode) { ServesBeforeRaise = true },
            new(s => s.Inspect, Reads, Inspector, Long, Control, NamedNode) { ServesBeforeRaise = true },
            new(s => s.Top, Reads, AnyAdmin, Long, Control, NamedNode),
            new(s => s.Sizes, Reads, OnKeys, Long, Listing, NamedNode),
            new(s => s.Slow, Reads, AnyAdmin, Long, Control, NamedNode),
        ]);

    public static readonly ServiceMethods<Reflection> Reflection = new(ApiKind.Native,
        binder => global::Grpc.Reflection.V1.ServerReflection.BindService(binder, null),
        [
            new(s => s.V1.ServerReflectionInfo, Reads, AnyUser, Unlimited, Control, Receiver),
        ]);

    public static readonly ServiceMethods<Reflection> AlphaReflection = new(ApiKind.Native,
        binder => global::Grpc.Reflection.V1Alpha.ServerReflection.BindService(binder, null),
        [
            new(s => s.V1Alpha.ServerReflectionInfo, Reads, AnyUser, Unlimited, Control, Receiver),
        ]);

    public static ApiMethod[] All =>
    [
        .. Kv.All, .. Watch.All, .. Lock.All, .. Election.All, .. Lease.All, .. Backup.All, .. Standby.All,
        .. Cluster.All, .. Members.All, .. Ranges.All, .. Keyspaces.All, .. Indexes.All, .. Migration.All,
        .. Recovery.All, .. Users.All, .. Monitoring.All, .. Diagnostics.All, .. Reflection.All, .. AlphaReflection.All,
    ];

    private static Func<object, CallEffect?> Id<TRequest>(Func<TRequest, V1.WriteId?> writeId) =>
        request => writeId((TRequest)request) is null ? null : RepeatableWrite;

    private static Func<object, CallEffect?> Id<TRequest>(Func<TRequest, ulong> requestId) =>
        request => requestId((TRequest)request) == 0 ? null : IdempotentChange;
}
