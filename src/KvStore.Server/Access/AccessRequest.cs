using KvStore.StateMachine.Users;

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

    public MetaGroupLossPolicy WhenCutOff { get; init; }

    /// <summary>
    /// The call concerns only the caller's etcd keyspace, so that keyspace's root role is accepted in place of the
    /// admin permission.
    /// </summary>
    public bool AllowsEtcdRoot { get; init; }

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
    /// The id of the user whose lease claims the locks in <see cref="Keys"/>. If it is set, that user's permissions are
    /// checked instead of the caller's, which were checked earlier.
    /// </summary>
    public uint? ClaimUser { get; init; }

    /// <summary>
    /// A forwarding node relays this request without inspecting it, so the receiving node must audit it and charge it
    /// to the rate limit.
    /// </summary>
    public bool IsRelayedUnchecked { get; init; }

    public int Operations { get; set; } = 1;

    /// <summary>The size of the request.</summary>
    public int Bytes { get; set; }
}

/// <summary>
/// Access to a single key if End is null, and otherwise to [Key, End). An empty End means the end of the keyspace.
/// </summary>
internal readonly record struct KeyAccess(string Operation, KeyPermissions Rights, string Keyspace,
    ReadOnlyMemory<byte> Key,
    ReadOnlyMemory<byte>? End = null);

/// <summary>The callers who may make a call.</summary>
internal enum Scope
{
    /// <summary>No rule covers the call, so it is always denied.</summary>
    Nobody,
    Anybody,
    User,
    /// <summary>A user with a permission on at least one key.</summary>
    Keys,
    /// <summary>A user with any admin permission.</summary>
    Metrics,
    Cluster,
    Users,
    Backups,
}

/// <summary>How a node handles a call when it has lost contact with the meta group.</summary>
internal enum MetaGroupLossPolicy
{
    /// <summary>The call fails, and the caller should try another node or retry later.</summary>
    Unavailable,
    /// <summary>
    /// The last known users apply. This is for diagnostic calls that access no keys and change nothing.
    /// </summary>
    UseLastKnownUsers,
    /// <summary>A node certificate is required. This is for recovery from a permanent loss of the meta group.</summary>
    NodeCertificateOnly,
}
