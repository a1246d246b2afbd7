namespace KvStore.Server.Access;

/// <summary>
/// The authorization rules for the etcd API calls that have their own permission check. The other etcd calls are
/// authorized by the native handlers that serve them.
/// </summary>
internal static class EtcdRules
{
    /// <summary>
    /// Whether a service reaches data only through nested calls, or checks permissions in its handlers.
    /// </summary>
    public static bool IsAuthorizedByHandlers(string service) => service is "etcdserverpb.KV" or "etcdserverpb.Lease"
        or "etcdserverpb.Cluster" or "etcdserverpb.Auth" or "v3lockpb.Lock" or "v3electionpb.Election";

    /// <summary>Returns <see cref="Scope.Denied"/> for a call that is not named here.</summary>
    public static MethodAccessRule Of(string service, string method) => (service, method) switch
    {
        // Each watch of the stream is authorized separately.
        ("etcdserverpb.Watch", "Watch") => new(Scope.User),
        ("etcdserverpb.Maintenance", "Status" or "Alarm") => new(Scope.User, MetaGroupLossPolicy.UseLastKnownUsers),
        // Any user is admitted here, because these calls run a scan that checks read permission on the whole keyspace.
        ("etcdserverpb.Maintenance", "Hash" or "HashKV" or "Snapshot") => new(Scope.User),
        ("etcdserverpb.Maintenance", "Defragment") => new(Scope.Cluster) { AllowsEtcdRoot = true },
        // The keyspace's root role is not sufficient here, because the group may also hold other keyspaces.
        ("etcdserverpb.Maintenance", "MoveLeader") => new(Scope.Cluster),
        // This call only answers Unimplemented.
        ("etcdserverpb.Maintenance", "Downgrade") => new(Scope.Anybody, MetaGroupLossPolicy.UseLastKnownUsers),
        _ => new(Scope.Denied),
    };
}
