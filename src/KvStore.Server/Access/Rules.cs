namespace KvStore.Server.Access;

/// <summary>
/// The permission that each gRPC method requires. <see cref="RequestDemands"/> adds the permissions on the keys that a
/// request touches.
/// </summary>
internal static class Rules
{
    private const string Package = "kvstore.v1.";

    /// <summary>Returns the method's rule, which is <see cref="Scope.Nobody"/> for an unlisted method.</summary>
    public static Rule Of(string service, string method) =>
        (service.StartsWith(Package, StringComparison.Ordinal) ? service[Package.Length..] : service, method) switch
        {
            ("Kv", "Get" or "Put" or "Delete" or "CompareAndSwap" or "Increment" or "Transaction" or "Scan"
                or "Load" or "ReserveKeys" or "TakeTurn" or "OpenSession") => new(Scope.Keys),
            ("Kv", "Snapshot" or "HoldSnapshot" or "Compact" or "DescribeHistory") => new(Scope.Keys),
            // Each batch and each watch in these streams is authorized separately.
            ("Kv", "Session") or ("Watch", "Watch") => new(Scope.User),
            ("Lease", "Grant" or "KeepAlive" or "Revoke" or "TimeToLive" or "List") => new(Scope.Keys),
            ("Lock", "Acquire") or ("Election", "Campaign") => new(Scope.Keys) { Waits = true },
            ("Lock", "Release" or "Withdraw" or "Describe" or "List") => new(Scope.Keys),
            ("Election", "Proclaim" or "Resign" or "Leader" or "Observe") => new(Scope.Keys),
            ("Cluster", "GetMap" or "Probe") => new(Scope.User, WhenCutOff.ByLastUsers),
            ("Cluster", "Status") or ("Monitoring", "Metrics") => new(Scope.Metrics, WhenCutOff.ByLastUsers),
            ("Diagnostics", "Inspect") => new(Scope.Cluster, WhenCutOff.ByLastUsers),
            ("Diagnostics", _) => new(Scope.Metrics, WhenCutOff.ByLastUsers),
            ("Cluster", "TransferLeadership") or ("Members", _) => new(Scope.Cluster),
            ("Backup", "StartAbove" or "PrepareRestore") => new(Scope.Cluster),
            ("Ranges", "List" or "GetBalance") => new(Scope.Metrics, WhenCutOff.ByLastUsers),
            ("Ranges", _) => new(Scope.Cluster),
            ("Keyspaces", "List") => new(Scope.Metrics, WhenCutOff.ByLastUsers),
            ("Keyspaces", _) => new(Scope.Cluster),
            ("Cluster", "Verify") => new(Scope.Cluster),
            ("Migration", _) => new(Scope.Cluster),
            ("Recovery", _) => new(Scope.Cluster, WhenCutOff.OwnersOnly),
            ("Backup", _) or ("Users", "Export") => new(Scope.Backups),
            ("Users", "SignIn") => new(Scope.Anybody, WhenCutOff.ByLastUsers),
            ("Users", "WhoAmI") => new(Scope.User),
            ("Users", _) => new(Scope.Users),
            ("grpc.reflection.v1.ServerReflection" or "grpc.reflection.v1alpha.ServerReflection", _) => new(Scope.User),
            _ => EtcdRules.Of(service, method),
        };
}

internal readonly record struct Rule(Scope Scope, WhenCutOff WhenCutOff = WhenCutOff.Unavailable)
{
    /// <summary>
    /// Whether this unary call can block indefinitely, so that it must be checked again like a stream.
    /// </summary>
    public bool Waits { get; init; }

    /// <inheritdoc cref="AccessRequest.AllowsEtcdRoot"/>
    public bool AllowsEtcdRoot { get; init; }
}
