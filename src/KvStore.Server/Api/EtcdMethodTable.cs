using KvStore.Server.Etcd;
using KvStore.Server.Etcd.Authentication;
using KvStore.Server.Etcd.Keys;
using KvStore.Server.Etcd.Leases;
using KvStore.Server.Etcd.Locking;
using KvStore.Server.Etcd.Watches;
using KvStore.Server.Methods;
using static KvStore.Server.Methods.AccessRule;
using static KvStore.Server.Methods.CallEffect;
using static KvStore.Server.Methods.MemoryClass;
using static KvStore.Server.Methods.ServedBy;
using static KvStore.Server.Methods.TimeLimit;
using V3 = KvStore.Etcd.V3;

namespace KvStore.Server.Api;

/// <summary>Declares each method of the etcd API, as <see cref="NativeMethodTable"/> does.</summary>
internal static class EtcdMethodTable
{
    public static readonly ServiceMethods<EtcdKvService> Kv = new(ApiKind.Etcd,
        binder => V3.KV.BindService(binder, null),
        [
            new(s => s.Range, Reads, ByNestedCalls, Unlimited, KeyData, EtcdReplica)
                { Paths = ["kv/range"], InFrames = true, IsRetriedOnStandby = true },
            new(s => s.RangeStream, Reads, ByNestedCalls, Unlimited, KeyData, Receiver),
            new(s => s.Put, Writes, ByNestedCalls, Unlimited, KeyData, EtcdReplica)
                { Paths = ["kv/put"], InFrames = true },
            new(s => s.DeleteRange, Writes, ByNestedCalls, Unlimited, KeyResults, EtcdReplica)
                { Paths = ["kv/deleterange"], InFrames = true },
            new(s => s.Txn, Writes, ByNestedCalls, Unlimited, KeyResults, EtcdReplica)
                { Paths = ["kv/txn"], InFrames = true },
            new(s => s.Compact, Writes, ByNestedCalls, Unlimited, KeyData, EtcdReplica) { Paths = ["kv/compaction"] },
        ]);

    public static readonly ServiceMethods<EtcdLeaseService> Lease = new(ApiKind.Etcd,
        binder => V3.Lease.BindService(binder, null),
        [
            new(s => s.LeaseGrant, Writes, ByNestedCalls, Unlimited, Control, EtcdReplica) { Paths = ["lease/grant"] },
            new(s => s.LeaseRevoke, Writes, ByNestedCalls, Unlimited, Control, EtcdReplica)
                { Paths = ["lease/revoke", "kv/lease/revoke"] },
            new(s => s.LeaseKeepAlive, Idempotent, ByUnthrottledCalls, Unlimited, Control, Receiver)
                { Paths = ["lease/keepalive"] },
            new(s => s.LeaseTimeToLive, Reads, ByNestedCalls, Unlimited, Listing, EtcdReplica)
                { Paths = ["lease/timetolive", "kv/lease/timetolive"] },
            new(s => s.LeaseLeases, Reads, ByNestedCalls, Unlimited, Listing, EtcdReplica)
                { Paths = ["lease/leases", "kv/lease/leases"] },
        ]);

    public static readonly ServiceMethods<EtcdWatchService> Watch = new(ApiKind.Etcd,
        binder => V3.Watch.BindService(binder, null),
        [
            // Each watch is authorized separately.
            new(s => s.Watch, Reads, AnyUser, Unlimited, KeyData, EtcdReplica)
                { Paths = ["watch"], IsRetriedOnStandby = true },
        ]);

    public static readonly ServiceMethods<EtcdMaintenanceService> Maintenance = new(ApiKind.Etcd,
        binder => V3.Maintenance.BindService(binder, null),
        [
            new(s => s.Status, Reads, Discovery, Long, Control, Routed) { Paths = ["maintenance/status"] },
            new(s => s.Alarm, Writes, Discovery, Long, Control, Receiver) { Paths = ["maintenance/alarm"] },
            new(s => s.Defragment, Idempotent, EtcdRoot, Long, Control, Receiver)
                { Paths = ["maintenance/defragment"] },
            // These three run a scan, which checks the permission to read the whole keyspace.
            new(s => s.Hash, Reads, AnyUser, Unlimited, Control, Receiver) { Paths = ["maintenance/hash"] },
            new(s => s.HashKV, Reads, AnyUser, Unlimited, Control, Receiver) { Paths = ["maintenance/hashkv"] },
            new(s => s.Snapshot, Reads, AnyUser, Unlimited, Control, EtcdReplica) { Paths = ["maintenance/snapshot"] },
            // The keyspace's root role is not sufficient, because the group may also hold other keyspaces.
            new(s => s.MoveLeader, Writes, ClusterAdmin, Long, Control, Receiver)
                { Paths = ["maintenance/transfer-leadership"] },
            // This call only answers Unimplemented.
            new(s => s.Downgrade, Writes, Anybody, Long, Control, Receiver) { Paths = ["maintenance/downgrade"] },
        ]);

    public static readonly ServiceMethods<EtcdClusterService> Cluster = new(ApiKind.Etcd,
        binder => V3.Cluster.BindService(binder, null),
        [
            new(s => s.MemberList, Reads, ByHandler, Long, Control, Receiver) { Paths = ["cluster/member/list"] },
            new(s => s.MemberAdd, Writes, ByHandler, Long, Control, Receiver) { Paths = ["cluster/member/add"] },
            new(s => s.MemberRemove, Writes, ByHandler, Long, Control, Receiver) { Paths = ["cluster/member/remove"] },
            new(s => s.MemberUpdate, Writes, ByHandler, Long, Control, Receiver) { Paths = ["cluster/member/update"] },
            new(s => s.MemberPromote, Writes, ByHandler, Long, Control, Receiver)
                { Paths = ["cluster/member/promote"] },
        ]);

    public static readonly ServiceMethods<EtcdAuthService> Auth = new(ApiKind.Etcd,
        binder => V3.Auth.BindService(binder, null),
        [
            new(s => s.AuthEnable, Writes, ByHandler, Long, Control, Receiver) { Paths = ["auth/enable"] },
            new(s => s.AuthDisable, Writes, ByHandler, Long, Control, Receiver) { Paths = ["auth/disable"] },
            new(s => s.AuthStatus, Reads, ByHandler, Long, Control, Receiver) { Paths = ["auth/status"] },
            new(s => s.Authenticate, Reads, ByHandler, Long, Control, Receiver) { Paths = ["auth/authenticate"] },
            new(s => s.UserAdd, Writes, ByHandler, Long, Control, Receiver) { Paths = ["auth/user/add"] },
            new(s => s.UserGet, Reads, ByHandler, Long, Control, Receiver) { Paths = ["auth/user/get"] },
            new(s => s.UserList, Reads, ByHandler, Long, Control, Receiver) { Paths = ["auth/user/list"] },
            new(s => s.UserDelete, Writes, ByHandler, Long, Control, Receiver) { Paths = ["auth/user/delete"] },
            new(s => s.UserChangePassword, Writes, ByHandler, Long, Control, Receiver)
                { Paths = ["auth/user/changepw"] },
            new(s => s.UserGrantRole, Writes, ByHandler, Long, Control, Receiver) { Paths = ["auth/user/grant"] },
            new(s => s.UserRevokeRole, Writes, ByHandler, Long, Control, Receiver) { Paths = ["auth/user/revoke"] },
            new(s => s.RoleAdd, Writes, ByHandler, Long, Control, Receiver) { Paths = ["auth/role/add"] },
            new(s => s.RoleGet, Reads, ByHandler, Long, Control, Receiver) { Paths = ["auth/role/get"] },
            new(s => s.RoleList, Reads, ByHandler, Long, Control, Receiver) { Paths = ["auth/role/list"] },
            new(s => s.RoleDelete, Writes, ByHandler, Long, Control, Receiver) { Paths = ["auth/role/delete"] },
            new(s => s.RoleGrantPermission, Writes, ByHandler, Long, Control, Receiver) { Paths = ["auth/role/grant"] },
            new(s => s.RoleRevokePermission, Writes, ByHandler, Long, Control, Receiver)
                { Paths = ["auth/role/revoke"] },
        ]);

    public static readonly ServiceMethods<EtcdLockService> Lock = new(ApiKind.Etcd,
        binder => V3.Locking.Lock.BindService(binder, null),
        [
            new(s => s.Lock, Writes, ByNestedCalls, Unlimited, LockWait, Receiver) { Paths = ["lock/lock"] },
            new(s => s.Unlock, Writes, ByUnthrottledCalls, Unlimited, Control, EtcdReplica) { Paths = ["lock/unlock"] },
        ]);

    public static readonly ServiceMethods<EtcdElectionService> Election = new(ApiKind.Etcd,
        binder => V3.Locking.Election.BindService(binder, null),
        [
            new(s => s.Campaign, Writes, ByNestedCalls, Unlimited, LockWait, Receiver)
                { Paths = ["election/campaign"] },
            new(s => s.Proclaim, Writes, ByNestedCalls, Unlimited, Control, Receiver) { Paths = ["election/proclaim"] },
            new(s => s.Leader, Reads, ByNestedCalls, Unlimited, Control, Receiver) { Paths = ["election/leader"] },
            new(s => s.Observe, Reads, ByNestedCalls, Unlimited, Control, Receiver) { Paths = ["election/observe"] },
            new(s => s.Resign, Writes, ByUnthrottledCalls, Unlimited, Control, EtcdReplica)
                { Paths = ["election/resign"] },
        ]);

    public static ApiMethod[] All =>
    [
        .. Kv.All, .. Lease.All, .. Watch.All, .. Maintenance.All, .. Cluster.All, .. Auth.All, .. Lock.All,
        .. Election.All,
    ];
}
