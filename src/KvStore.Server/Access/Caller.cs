using Grpc.Core;
using KvStore.Server.Accounts;

namespace KvStore.Server.Access;

/// <summary>Who has made a call. Whether there is such a user is asked at each decision.</summary>
/// <param name="Kind">How that was shown.</param>
/// <param name="Name">Of the user; of a node its id; empty for nobody.</param>
/// <param name="Address">From where the call came.</param>
internal sealed record Caller(CallerKind Kind, string Name, string Address)
{
    /// <summary>With a token: names the password by which it was got.</summary>
    public ulong Stamp { get; init; }

    /// <summary>Another node has let the call in, and passed it on.</summary>
    public bool IsForwarded { get; init; }

    /// <summary>The keyspace of a call of the etcd API, or null for a native call.</summary>
    public string? Keyspace { get; init; }

    /// <summary>
    /// The name of an <see cref="CallerKind.EtcdUser"/> in its keyspace. <see cref="Name"/> is then KEYSPACE/USER,
    /// which no user of the cluster can be called.
    /// </summary>
    public string EtcdName { get; init; } = "";

    /// <summary>Creates the value of <see cref="EtcdTokens.Header"/> for an etcd user's forwarded call.</summary>
    public Func<string>? Vouch { get; init; }

    private static readonly Caller Unasked = new(CallerKind.Nobody, "", "");

    /// <summary>Nobody, for a call that began while the gate was off.</summary>
    public static Caller Of(ServerCallContext context) => context.GetHttpContext().Features.Get<Caller>() ?? Unasked;
}

/// <summary>Nodes tell each other these numbers.</summary>
internal enum CallerKind
{
    Nobody = 0,
    Certificate = 1,
    Token = 2,
    /// <summary>Holds a node's key, and so owns a machine: it has every right.</summary>
    Node = 3,
    /// <summary>Has shown a token that has ended, or never was one.</summary>
    BadToken = 4,
    /// <summary>A user of one etcd keyspace, who has no permission outside it.</summary>
    EtcdUser = 5,
}
