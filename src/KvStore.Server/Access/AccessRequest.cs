namespace KvStore.Server.Access;

/// <summary>
/// Everything that a call, a batch or a watch would read, write or administer. It contains no values or secrets.
/// </summary>
/// <param name="method">The full gRPC method name, or the path of an HTTP request.</param>
/// <param name="scope">The permission that is required in addition to the permissions on keys.</param>
internal sealed class AccessRequest(string method, Scope scope)
{
    public string Method => method;

    public Scope Scope { get; set; } = scope;

    public MetaGroupLossPolicy OnMetaGroupLoss { get; init; }

    /// <summary>
    /// The call concerns only the caller's etcd keyspace, so that keyspace's root role is accepted in place of the
    /// admin permission.
    /// </summary>
    public bool AllowsEtcdRoot { get; init; }

    /// <summary>
    /// The call concerns only these keys, so a permission on them is accepted in place of the admin permission.
    /// </summary>
    public KeyAccess? KeysInPlaceOfScope { get; set; }

    /// <summary>Whether the caller was admitted only because of <see cref="KeysInPlaceOfScope"/>.</summary>
    public bool IsAdmittedByKeys { get; set; }

    /// <summary>Whether the call counts towards the caller's rate limit, which administration never does.</summary>
    public bool IsRateLimited => Scope == Scope.Keys || IsAdmittedByKeys;

    /// <summary>
    /// Whether the call returns only revisions or TTLs, which backups need. In a cluster without TLS, a caller of the
    /// native API may make such a call even on an etcd keyspace that has authentication enabled.
    /// </summary>
    public bool IsNeededByBackups { get; init; }

    /// <summary>A description of the target of an administrative call, for the audit log.</summary>
    public string Subject { get; set; } = "";

    public List<KeyAccess> Keys { get; } = [];

    /// <summary>A keyspace in which the caller needs a permission on at least one key, or null.</summary>
    public string? Keyspace { get; set; }

    /// <summary>The id of the user who owns the request's client session, or null if it has no session.</summary>
    public uint? SessionUser { get; set; }

    /// <summary>The id of the user who owns the lease that is renewed or revoked, or null for other requests.</summary>
    public uint? LeaseUser { get; init; }

    /// <summary>
    /// The id of the user who granted a lease, set when checking whether that lease may hold or wait for locks. If it
    /// is set, <see cref="Keys"/> is checked against that user's permissions instead of the caller's, which were
    /// checked earlier.
    /// </summary>
    public uint? ClaimUser { get; init; }

    /// <summary>
    /// Whether a forwarding node would relay this request without inspecting it. In that case, the receiving node must
    /// audit the request and charge it to the rate limit.
    /// </summary>
    public bool IsRelayedUnchecked { get; init; }

    /// <summary>Whether the enclosing call exempts this one from throttling. It is still charged.</summary>
    public bool MayExceedRateLimit { get; set; }

    public int Operations { get; set; } = 1;

    /// <summary>The size of the request.</summary>
    public int Bytes { get; set; }

    /// <summary>Returns the caller for the rate limit and the audit log, which skip forwarded callers.</summary>
    public Caller Charged(Caller caller) =>
        IsRelayedUnchecked && caller.IsForwarded ? caller with { IsForwarded = false } : caller;
}
