using KvStore.StateMachine.Users;

namespace KvStore.Server.Access;

/// <summary>All that a call, a batch or a watch would read, write or administer. It holds no value or secret.</summary>
/// <param name="method">As gRPC names it, or the path of a request by HTTP.</param>
/// <param name="scope">What it takes beside rights on keys.</param>
internal sealed class AccessRequest(string method, Scope scope)
{
    public string Method => method;

    public Scope Scope { get; set; } = scope;

    public WhenCutOff WhenCutOff { get; init; }

    /// <summary>What an administrative call is about, in words.</summary>
    public string Subject { get; set; } = "";

    public List<KeyDemand> Keys { get; } = [];

    /// <summary>The id of the user whose client session it names; null: it names none.</summary>
    public uint? SessionUser { get; set; }

    /// <summary>The id of the user whose lease it renews or ends; null: it does neither.</summary>
    public uint? LeaseUser { get; init; }

    public int Operations { get; set; } = 1;

    /// <summary>Of the request.</summary>
    public int Bytes { get; set; }
}

/// <summary>The one key without an end; else [Key, End), and an empty end is that of the keyspace.</summary>
internal readonly record struct KeyDemand(string Operation, KeyRights Rights, string Keyspace, ReadOnlyMemory<byte> Key,
    ReadOnlyMemory<byte>? End = null);

/// <summary>Who may.</summary>
internal enum Scope
{
    /// <summary>There is no rule.</summary>
    Nobody,
    Anybody,
    User,
    /// <summary>A user with a right on some key.</summary>
    Keys,
    /// <summary>A user with any right of administration.</summary>
    Metrics,
    Cluster,
    Users,
    Backups,
}

/// <summary>What becomes of a call on a node that does not hear from the meta group.</summary>
internal enum WhenCutOff
{
    /// <summary>The caller is to try another node, or later.</summary>
    Unavailable,
    /// <summary>It touches no key, changes nothing, and is needed to see what is wrong.</summary>
    ByLastUsers,
    /// <summary>It is meant for when the group will not come back.</summary>
    OwnersOnly,
}
