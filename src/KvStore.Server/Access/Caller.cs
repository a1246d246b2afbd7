using Grpc.Core;
using KvStore.Server.Accounts;

namespace KvStore.Server.Access;

/// <summary>The identity of a caller. Each decision checks again that the user exists.</summary>
/// <param name="Kind">How the caller authenticated.</param>
/// <param name="Name">The user name or the node id, or an empty string for an anonymous caller.</param>
/// <param name="Address">The address from which the call came.</param>
internal sealed record Caller(CallerKind Kind, string Name, string Address)
{
    /// <summary>For a caller with a token, identifies the password with which the token was obtained.</summary>
    public ulong Stamp { get; init; }

    /// <summary>Whether another node admitted the call and forwarded it.</summary>
    public bool IsForwarded { get; init; }

    /// <summary>The keyspace of a call of the etcd API, or null for a native call.</summary>
    public string? Keyspace { get; init; }

    /// <summary>
    /// The name of an <see cref="CallerKind.EtcdUser"/> in its keyspace. <see cref="Name"/> is then KEYSPACE/USER,
    /// which is not a valid name for a user of the cluster.
    /// </summary>
    public string EtcdName { get; init; } = "";

    /// <summary>Creates the value of <see cref="EtcdTokens.Header"/> for an etcd user's forwarded call.</summary>
    public Func<string>? Vouch { get; init; }

    private static readonly Caller Unasked = new(CallerKind.Nobody, "", "");

    /// <summary>Returns the call's caller, who is anonymous if the call began while the gate was off.</summary>
    public static Caller Of(ServerCallContext context) => context.GetHttpContext().Features.Get<Caller>() ?? Unasked;
}

/// <summary>How a caller authenticated. The numeric values are sent between nodes and must not change.</summary>
internal enum CallerKind
{
    Nobody = 0,
    Certificate = 1,
    Token = 2,
    /// <summary>
    /// The holder of a node's private key, who controls a machine and therefore has every permission.
    /// </summary>
    Node = 3,
    /// <summary>A caller who presented an expired or invalid token.</summary>
    BadToken = 4,
    /// <summary>A user of one etcd keyspace, who has no permission outside it.</summary>
    EtcdUser = 5,
}
