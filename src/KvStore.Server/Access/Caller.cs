using System.Globalization;
using KvStore.Node;
using KvStore.Raft;
using KvStore.Server.Accounts;
using KvStore.Server.Issuers;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Access;

/// <summary>The identity of a caller. Each decision checks again that the user exists.</summary>
/// <param name="Kind">How the caller authenticated.</param>
/// <param name="Name">The user name or the node id, or an empty string for an anonymous caller.</param>
/// <param name="Address">The address from which the call came.</param>
internal sealed record Caller(CallerKind Kind, string Name, string Address)
{
    /// <summary>For a caller with a token, identifies the password with which the token was obtained.</summary>
    public ulong Stamp { get; init; }

    /// <summary>The token of an <see cref="CallerKind.External"/> caller.</summary>
    public VerifiedToken? Token { get; init; }

    /// <summary>The session of a caller who presented the cookie of the web console.</summary>
    public ConsoleSession? Session { get; init; }

    /// <summary>For a <see cref="CallerKind.BadToken"/> of an identity provider, the reason for refusing it.</summary>
    public NodeError? TokenRefusal { get; init; }

    /// <summary>Whether another node admitted the call and forwarded it.</summary>
    public bool IsForwarded { get; init; }

    /// <summary>
    /// Whether the call reached this node through the etcd API. If so, any native call for this caller is made by the
    /// handler of that etcd call.
    /// </summary>
    public bool UsesEtcdApi { get; init; }
    /// <summary>The keyspace of an etcd call or of an etcd user. It is null for all other native calls.</summary>
    public string? Keyspace { get; init; }

    /// <summary>
    /// The name of an <see cref="CallerKind.EtcdUser"/> in its keyspace. <see cref="Name"/> is then KEYSPACE/USER,
    /// which is not a valid name for a user of the cluster.
    /// </summary>
    public string EtcdName { get; init; } = "";

    /// <summary>Creates the value of <see cref="EtcdTokens.Header"/> for an etcd user's forwarded call.</summary>
    public Func<string>? CreateEtcdUserHeader { get; init; }

    public static readonly Caller Unidentified = new(CallerKind.Anonymous, "", "");

    public static Caller Of(VerifiedToken token, string address) =>
        new(CallerKind.External, token.Name, address) { Token = token };

    public bool IsNodeRemovedFrom(ClusterMap? map) => Kind == CallerKind.Node && map is not null
        && ulong.TryParse(Name, CultureInfo.InvariantCulture, out var id) && map.WasRemoved(new NodeId(id));
}
