using KvStore.Server.Configuration;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Users;

namespace KvStore.Server.Access;

/// <summary>Everything that a decision depends on, apart from the caller and the request. Immutable.</summary>
internal readonly struct SecurityState(KvStoreServerOptions options, UserTable users)
{
    public SecurityMode Mode { get; } = !users.IsEmpty ? SecurityMode.Users
        : options.Tls == TlsMode.Required ? (users.HasEtcdAuth ? SecurityMode.EtcdRoot : SecurityMode.Certificates)
        : users.HasEtcdAuth || IsNeverOpen(options) ? SecurityMode.EtcdUsers : SecurityMode.Open;

    public UserTable Users => users;

    /// <summary>Whether the node has lost contact with the meta group, so that the table may be outdated.</summary>
    public bool IsStale { get; init; }

    /// <summary>The cluster map, or null if there is none yet.</summary>
    public ClusterMap? Map { get; init; }

    /// <summary>The time of the decision. It is read only for the holder of an identity provider's token.</summary>
    public DateTimeOffset Now { get; init; }

    /// <summary>
    /// Whether a node with these settings checks permissions even while it knows of no users. Creating users or
    /// protecting an etcd keyspace requires this of every node, because a node with a stale user table would otherwise
    /// allow every call.
    /// </summary>
    public static bool IsNeverOpen(KvStoreServerOptions options) =>
        options.Tls == TlsMode.Required || options.EtcdPasswordsWithoutTls;
}
