using System.Collections.Frozen;

namespace KvStore.Server.Etcd.Gateway;

/// <summary>The paths of the JSON gateway, after <c>/v3/</c>, and the gRPC methods that they call.</summary>
internal static class GatewayPaths
{
    private const string
        Kv = "/etcdserverpb.KV/", Lease = "/etcdserverpb.Lease/", Cluster = "/etcdserverpb.Cluster/",
        Maintenance = "/etcdserverpb.Maintenance/", Auth = "/etcdserverpb.Auth/", Lock = "/v3lockpb.Lock/",
        Election = "/v3electionpb.Election/";

    public static FrozenDictionary<string, string> Methods { get; } = new Dictionary<string, string>
    {
        ["kv/range"] = Kv + "Range",
        ["kv/put"] = Kv + "Put",
        ["kv/deleterange"] = Kv + "DeleteRange",
        ["kv/txn"] = Kv + "Txn",
        ["kv/compaction"] = Kv + "Compact",
        ["watch"] = "/etcdserverpb.Watch/Watch",
        ["lease/grant"] = Lease + "LeaseGrant",
        ["lease/keepalive"] = Lease + "LeaseKeepAlive",
        ["lease/revoke"] = Lease + "LeaseRevoke",
        ["lease/timetolive"] = Lease + "LeaseTimeToLive",
        ["lease/leases"] = Lease + "LeaseLeases",
        ["kv/lease/revoke"] = Lease + "LeaseRevoke",
        ["kv/lease/timetolive"] = Lease + "LeaseTimeToLive",
        ["kv/lease/leases"] = Lease + "LeaseLeases",
        ["cluster/member/add"] = Cluster + "MemberAdd",
        ["cluster/member/remove"] = Cluster + "MemberRemove",
        ["cluster/member/update"] = Cluster + "MemberUpdate",
        ["cluster/member/list"] = Cluster + "MemberList",
        ["cluster/member/promote"] = Cluster + "MemberPromote",
        ["maintenance/alarm"] = Maintenance + "Alarm",
        ["maintenance/status"] = Maintenance + "Status",
        ["maintenance/defragment"] = Maintenance + "Defragment",
        ["maintenance/hash"] = Maintenance + "Hash",
        ["maintenance/hashkv"] = Maintenance + "HashKV",
        ["maintenance/snapshot"] = Maintenance + "Snapshot",
        ["maintenance/transfer-leadership"] = Maintenance + "MoveLeader",
        ["maintenance/downgrade"] = Maintenance + "Downgrade",
        ["auth/enable"] = Auth + "AuthEnable",
        ["auth/disable"] = Auth + "AuthDisable",
        ["auth/status"] = Auth + "AuthStatus",
        ["auth/authenticate"] = Auth + "Authenticate",
        ["auth/user/add"] = Auth + "UserAdd",
        ["auth/user/get"] = Auth + "UserGet",
        ["auth/user/list"] = Auth + "UserList",
        ["auth/user/delete"] = Auth + "UserDelete",
        ["auth/user/changepw"] = Auth + "UserChangePassword",
        ["auth/user/grant"] = Auth + "UserGrantRole",
        ["auth/user/revoke"] = Auth + "UserRevokeRole",
        ["auth/role/add"] = Auth + "RoleAdd",
        ["auth/role/get"] = Auth + "RoleGet",
        ["auth/role/list"] = Auth + "RoleList",
        ["auth/role/delete"] = Auth + "RoleDelete",
        ["auth/role/grant"] = Auth + "RoleGrantPermission",
        ["auth/role/revoke"] = Auth + "RoleRevokePermission",
        ["lock/lock"] = Lock + "Lock",
        ["lock/unlock"] = Lock + "Unlock",
        ["election/campaign"] = Election + "Campaign",
        ["election/proclaim"] = Election + "Proclaim",
        ["election/leader"] = Election + "Leader",
        ["election/observe"] = Election + "Observe",
        ["election/resign"] = Election + "Resign",
    }.ToFrozenDictionary(StringComparer.Ordinal);
}
