namespace KvStore.Server.Access;

/// <summary>The permission that one gRPC method requires, and its exemptions.</summary>
internal readonly record struct MethodAccessRule(Scope Scope,
    MetaGroupLossPolicy OnMetaGroupLoss = MetaGroupLossPolicy.Unavailable)
{
    /// <summary>
    /// Whether this unary call can block indefinitely. Like a stream, such a call is authorized again while it runs.
    /// </summary>
    public bool Waits { get; init; }

    /// <summary>Whether the method is outside the native API.</summary>
    public bool IsEtcd { get; init; }

    /// <inheritdoc cref="AccessRequest.AllowsEtcdRoot"/>
    public bool AllowsEtcdRoot { get; init; }

    /// <inheritdoc cref="AccessRequest.IsNeededByBackups"/>
    public bool IsNeededByBackups { get; init; }

    /// <summary>Creates the access request for a call of the method. Its keys are added later.</summary>
    public AccessRequest RequestOf(string method, Caller caller) => new(method, Scope)
    {
        OnMetaGroupLoss = OnMetaGroupLoss, AllowsEtcdRoot = AllowsEtcdRoot, IsNeededByBackups = IsNeededByBackups,
        // This is true for a native call that an etcd handler makes. If another node has relayed the etcd call, that
        // node did not run the handler, and so has neither audited nor rate-limited this native call.
        IsRelayedUnchecked = caller.UsesEtcdApi && !IsEtcd,
    };
}
