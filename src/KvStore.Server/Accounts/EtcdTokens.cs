using KvStore.Server.Access;
using KvStore.Server.Configuration;
using KvStore.Server.Requests;

namespace KvStore.Server.Accounts;

/// <summary>
/// Makes and reads the tokens of etcd users. Each keyspace signs with its own key, so a token is valid in no other
/// keyspace, and never as a token of the cluster's users.
/// </summary>
internal sealed class EtcdTokens(AccessGate gate, Tokens tokens, KvStoreServerOptions options)
{
    /// <summary>Distinguishes these tokens from those of the cluster's users, which contain no dot.</summary>
    public const string Prefix = "etcd.";

    /// <summary>
    /// The header that identifies the etcd user of a forwarded call, as KEYSPACE,TOKEN. It holds a signed token instead
    /// of a user name because, without TLS, the receiver cannot verify that the sender is a node. The forwarding node
    /// creates a new token, because the client's own token could expire during a stream.
    /// </summary>
    public const string Header = "kvstore-etcd-user";

    private readonly TokenRenewals _renewals = new();

    /// <summary>Whether passwords and tokens may arrive on this connection.</summary>
    public bool Accepts(IncomingRequest request) => request.HasTls || options.EtcdPasswordsWithoutTls;

    /// <summary>Whether the token has the form of those that this class makes.</summary>
    public static bool HasPrefix(string token) => token.StartsWith(Prefix, StringComparison.Ordinal);

    /// <summary>
    /// Whether <see cref="ReadAsync"/> must verify the token of an etcd call. If the cluster has no users, this
    /// includes tokens without the prefix, so that a token from the original etcd cluster fails with the error that
    /// makes clients sign in again.
    /// </summary>
    public bool AppliesTo(string token, IncomingRequest request) => token.Length > 0 && Accepts(request)
        && (HasPrefix(token) || (gate.Mode != SecurityMode.Users && gate.LastUsers.HasEtcdAuth));

    public string Make(Caller user) => Prefix + tokens.Make(user.EtcdName, user.Stamp, KeyOf(user.Keyspace!));

    /// <summary>Returns a copy of the caller that is authenticated as the named etcd user of the keyspace.</summary>
    public Caller AsUser(Caller caller, string keyspace, string name, ulong stamp)
    {
        var user = caller with
        {
            Kind = CallerKind.EtcdUser, Name = $"{keyspace}/{name}", Keyspace = keyspace, EtcdName = name,
            Stamp = stamp,
        };
        return user with { CreateEtcdUserHeader = () => $"{Uri.EscapeDataString(keyspace)},{Make(user)}" };
    }

    /// <summary>
    /// Returns the caller that the token identifies. An invalid token is ignored if no token is required.
    /// </summary>
    /// <param name="caller">The caller according to the connection.</param>
    public async ValueTask<Caller> ReadAsync(string token, string keyspace, Caller caller, IncomingRequest request)
    {
        // Ignore the token of a caller without a certificate if the node requires client certificates.
        if (caller is { Kind: CallerKind.Anonymous, IsForwarded: false } && options.Tls == TlsMode.Required
            && await gate.ConfirmModeAsync(request.Aborted).ConfigureAwait(false) != SecurityMode.Users)
            return caller;
        if (Read() is { } user) return user;
        // Refresh the user table and try again, because authentication may have been enabled a moment ago through
        // another node.
        await gate.RefreshAsync(request.Aborted).ConfigureAwait(false);
        var needsToken = gate.Mode == SecurityMode.Users || gate.LastUsers.Protects(keyspace)
            || caller.Kind == CallerKind.EtcdUser;
        return Read() ?? (needsToken ? caller with { Kind = CallerKind.BadToken, Name = "" } : caller);

        Caller? Read() => HasPrefix(token)
            && tokens.Read(token.AsSpan(Prefix.Length), KeyOf(keyspace), _renewals) is var (name, stamp)
                ? AsUser(caller, keyspace, name, stamp) : null;
    }

    /// <summary>Returns the caller that <see cref="Header"/> proves, or null if the header does not apply.</summary>
    public async ValueTask<Caller?> ReadForwardedAsync(IncomingRequest request, Caller caller)
    {
        var mayBeNode = caller.IsForwarded || (options.EtcdPasswordsWithoutTls && options.Tls != TlsMode.Required);
        return mayBeNode && request.Header(Header)?.Split(',') is [var keyspace, var token]
            ? await ReadAsync(token, Uri.UnescapeDataString(keyspace), caller, request).ConfigureAwait(false) : null;
    }

    private ReadOnlySpan<byte> KeyOf(string keyspace) =>
        gate.LastUsers.EtcdAuthOf(keyspace) is { } auth ? auth.Record.TokenKey.Span : [];
}
