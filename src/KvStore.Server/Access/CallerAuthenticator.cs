using System.Globalization;
using System.Runtime.CompilerServices;
using System.Security.Cryptography.X509Certificates;
using KvStore.Protocol.Tls;
using KvStore.Server.Accounts;
using KvStore.Server.Connections;
using KvStore.Server.Issuers;
using KvStore.Server.Requests;

namespace KvStore.Server.Access;

/// <summary>Identifies a caller by its token or, if it has no token, by its certificate.</summary>
internal sealed class CallerAuthenticator(AccessGate gate, Tokens tokens, EtcdTokens etcdTokens,
    TokenAuthenticator issuedTokens)
{
    /// <summary>
    /// The header that names the original caller of a forwarded call. It is trusted only if a node sends it.
    /// </summary>
    public const string Header = "kvstore-caller";
    private const string Bearer = "Bearer ";

    /// <summary>
    /// Caches the identified caller by client certificate object. Each connection has its own certificate object, so
    /// there is one entry per connection.
    /// </summary>
    private readonly ConditionalWeakTable<X509Certificate2, Caller> _ofConnection = [];

    /// <summary>
    /// Formats a caller as the value of <see cref="Header"/>. An identity provider's token takes the place of the name,
    /// because the receiver needs its claims.
    /// </summary>
    public static string TextOf(Caller caller) => string.Create(CultureInfo.InvariantCulture,
        $"{(int)caller.Kind},{Uri.EscapeDataString(caller.Token?.Text ?? caller.Name)},"
        + $"{caller.Address},{caller.Stamp}");

    /// <summary>Returns the text after "Bearer ", or null if the header has another form.</summary>
    public static string? BearerTokenOf(string header) =>
        header.StartsWith(Bearer, StringComparison.OrdinalIgnoreCase) ? header[Bearer.Length..] : null;

    /// <summary>Returns the node or the user that a certificate names.</summary>
    public static Caller HolderOf(X509Certificate2 certificate, string address)
    {
        var named = CertificateIdentity.Of(certificate);
        return new Caller(named?.Role == CertificateIdentity.NodeRole ? CallerKind.Node : CallerKind.Certificate,
            named?.Name ?? CommonName(certificate), address);
    }

    /// <param name="token">A token of the cluster or of an issuer, the console's cookie, or null.</param>
    public async ValueTask<Caller> IdentifyAsync(IncomingRequest request, string? token)
    {
        var caller = ByCertificate(request);
        if (request.IsForwarded)
        {
            // A removed node cannot vouch for anybody, so the authorizer must see the node itself.
            if (caller.IsNodeRemovedFrom(gate.Map)) return caller with { IsForwarded = true };
            // If the connection comes from a node, look for the original caller, because a forwarded call must never
            // get the permissions of the forwarding node.
            if (caller.Kind == CallerKind.Node)
            {
                var original = Parse(request.Header(Header) ?? "");
                if (original is { Kind: CallerKind.External })
                    original = await issuedTokens.IdentifyAsync(original.Name, original.Address, request.Aborted)
                        .ConfigureAwait(false);
                caller = (original ?? new Caller(CallerKind.Anonymous, "", caller.Address)) with { IsForwarded = true };
            }
            if (await etcdTokens.ReadForwardedAsync(request, caller).ConfigureAwait(false) is { } user) return user;
            if (caller.IsForwarded) return caller;
        }
        if (token is null || !request.HasTls) return caller;

        var mode = await gate.ConfirmModeAsync(request.Aborted).ConfigureAwait(false);
        if (mode == SecurityMode.EtcdRoot && caller.Kind == CallerKind.Certificate && !TokenVerifier.HasJwtForm(token))
            return await ByTokenAsync(token, caller.Address, request.Aborted).ConfigureAwait(false);
        if (mode != SecurityMode.Users) return caller;

        if (!request.AcceptsCookie || ConsoleSession.Unseal(token, gate.LastUsers) is not var (session, inner))
            return await ByTokenAsync(token, caller.Address, request.Aborted).ConfigureAwait(false);
        var signedIn = await ByTokenAsync(inner, caller.Address, request.Aborted).ConfigureAwait(false);
        return signedIn with { Session = session };
    }

    private ValueTask<Caller> ByTokenAsync(string token, string address, CancellationToken cancellationToken)
    {
        if (TokenVerifier.HasJwtForm(token)) return issuedTokens.IdentifyAsync(token, address, cancellationToken);
        return new(tokens.Read(token, gate.LastUsers) is var (name, stamp)
            ? new Caller(CallerKind.Token, name, address) { Stamp = stamp }
            : new Caller(CallerKind.BadToken, "", address));
    }

    private Caller ByCertificate(IncomingRequest request)
    {
        var certificate = request.Certificate;
        if (certificate is not null && _ofConnection.TryGetValue(certificate, out var known)) return known;
        var address = RemoteHost.Of(request.RemoteAddress) ?? "";
        if (certificate is null) return new Caller(CallerKind.Anonymous, "", address);
        var caller = HolderOf(certificate, address);
        _ofConnection.AddOrUpdate(certificate, caller);
        return caller;
    }

    /// <summary>
    /// Returns the common name, or an empty string if there is none. No other part of the subject is used.
    /// </summary>
    private static string CommonName(X509Certificate2 certificate) =>
        certificate.SubjectName.EnumerateRelativeDistinguishedNames()
            .FirstOrDefault(part => !part.HasMultipleElements && part.GetSingleElementType().Value == "2.5.4.3")
            ?.GetSingleElementValue() ?? "";

    private static Caller? Parse(string text) =>
        text.Split(',') is [var kindText, var name, var address, var stampText]
        && Enum.TryParse<CallerKind>(kindText, out var kind) && Enum.IsDefined(kind)
        && ulong.TryParse(stampText, CultureInfo.InvariantCulture, out var stamp)
            ? new Caller(kind, Uri.UnescapeDataString(name), address) { Stamp = stamp } : null;
}
