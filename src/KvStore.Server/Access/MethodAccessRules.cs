namespace KvStore.Server.Access;

/// <summary>
/// The permission that each gRPC method requires. <see cref="AccessRequestBuilder"/> adds the permissions on the keys
/// that a request touches.
/// </summary>
internal static class MethodAccessRules
{
    private const string Package = "kvstore.v1.";

    /// <summary>Returns the method's rule, which is <see cref="Scope.Denied"/> for an unlisted method.</summary>
    public static MethodAccessRule Of(string service, string method) =>
        (service.StartsWith(Package, StringComparison.Ordinal) ? service[Package.Length..] : service, method) switch
        {
            ("Kv", "Get" or "Put" or "Delete" or "CompareAndSwap" or "Increment" or "Transaction" or "Scan"
                or "Load" or "ReserveKeys" or "TakeTurn" or "OpenSession" or "Compact") => new(Scope.Keys),
            ("Kv", "Snapshot" or "HoldSnapshot" or "DescribeHistory") or ("Lease", "TimeToLive") =>
                new(Scope.Keys) { IsNeededByBackups = true },
            // Each batch and each watch in these streams is authorized separately.
            ("Kv", "Session") or ("Watch", "Watch") => new(Scope.User),
            ("Lease", "Grant" or "KeepAlive" or "Revoke" or "List") => new(Scope.Keys),
            ("Lock", "Acquire") or ("Election", "Campaign") => new(Scope.Keys) { Waits = true },
            ("Lock", "Release" or "Withdraw" or "Describe" or "List") => new(Scope.Keys),
            ("Election", "Proclaim" or "Resign" or "Leader" or "Observe") => new(Scope.Keys),
            ("Indexes", "Create" or "Describe" or "Query" or "Count" or "Verify" or "Drop") => new(Scope.Keys),
            // The service itself omits the indexes that the caller may not read.
            ("Indexes", "List") => new(Scope.User),
            ("Cluster", "GetMap" or "Probe") => new(Scope.User, MetaGroupLossPolicy.UseLastKnownUsers),
            ("Cluster", "Status") or ("Monitoring", "Metrics") =>
                new(Scope.Metrics, MetaGroupLossPolicy.UseLastKnownUsers),
            ("Diagnostics", "Inspect") => new(Scope.Cluster, MetaGroupLossPolicy.UseLastKnownUsers),
            ("Diagnostics", _) => new(Scope.Metrics, MetaGroupLossPolicy.UseLastKnownUsers),
            ("Cluster", "TransferLeadership") or ("Members", _) => new(Scope.Cluster),
            ("Backup", "StartAbove" or "PrepareRestore") => new(Scope.Cluster),
            ("Ranges", "List" or "GetBalance") => new(Scope.Metrics, MetaGroupLossPolicy.UseLastKnownUsers),
            ("Ranges", _) => new(Scope.Cluster),
            ("Keyspaces", "List") => new(Scope.Metrics, MetaGroupLossPolicy.UseLastKnownUsers),
            ("Keyspaces", _) => new(Scope.Cluster),
            ("Cluster", "Verify" or "RewriteFiles") => new(Scope.Cluster),
            ("Migration", _) => new(Scope.Cluster),
            ("Standby", _) => new(Scope.Cluster),
            ("Recovery", _) => new(Scope.Cluster, MetaGroupLossPolicy.NodeCertificateOnly),
            ("Backup", _) or ("Users", "Export") => new(Scope.Backups),
            ("Users", "SignIn") => new(Scope.Anybody, MetaGroupLossPolicy.UseLastKnownUsers),
            ("Users", "WhoAmI") => new(Scope.User),
            ("Users", _) => new(Scope.Users),
            ("grpc.reflection.v1.ServerReflection" or "grpc.reflection.v1alpha.ServerReflection", _) => new(Scope.User),
            _ => EtcdRules.Of(service, method) with { IsEtcd = true },
        };
}
