using System.Globalization;
using System.Runtime.CompilerServices;
using System.Security.Cryptography.X509Certificates;
using KvStore.Protocol.Tls;
using KvStore.Server.Accounts;
using KvStore.Server.Hosting;
using KvStore.Server.Routes;
using KvStore.Server.Tls;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.Access;

/// <summary>Finds out who has made a call: by its token if it has one, else by its certificate.</summary>
internal sealed class Callers(AccessGate gate, Tokens tokens, EtcdTokens etcdTokens)
{
    /// <summary>For whom a node passes a call on. It counts from nodes alone.</summary>
    public const string Header = "kvstore-caller";
    private const string Bearer = "Bearer ";

    /// <summary>Each connection has an object of its own for its certificate.</summary>
    private readonly ConditionalWeakTable<X509Certificate2, Caller> _ofConnection = [];

    /// <summary>As it stands in <see cref="Header"/>.</summary>
    public static string TextOf(Caller caller) => string.Create(CultureInfo.InvariantCulture,
        $"{(int)caller.Kind},{Uri.EscapeDataString(caller.Name)},{caller.Address},{caller.Stamp}");

    public async ValueTask<Caller> IdentifyAsync(HttpContext http)
    {
        var shown = ByCertificate(http.Connection);
        var headers = http.Request.Headers;
        if (Router.IsForwarded(http))
        {
            // What a node passes on never has the node's own rights.
            if (shown.Kind == CallerKind.Node)
                shown = (Parse(headers[Header].ToString()) ?? new Caller(CallerKind.Nobody, "", shown.Address)) with
                {
                    IsForwarded = true,
                };
            if (await etcdTokens.ReadForwardedAsync(http, shown).ConfigureAwait(false) is { } user) return user;
            if (shown.IsForwarded) return shown;
        }
        var authorization = headers.Authorization.ToString();
        if (!authorization.StartsWith(Bearer, StringComparison.OrdinalIgnoreCase) || !http.HasTls()) return shown;
        // The key of tokens comes with the first user, of whom another node may have heard earlier.
        if (gate.LastUsers.IsEmpty) await gate.RefreshAsync(http.RequestAborted).ConfigureAwait(false);
        if (gate.LastUsers.IsEmpty) return shown;
        return tokens.Read(authorization.AsSpan(Bearer.Length), gate.LastUsers) is var (name, stamp)
            ? new Caller(CallerKind.Token, name, shown.Address) { Stamp = stamp }
            : new Caller(CallerKind.BadToken, "", shown.Address);
    }

    private Caller ByCertificate(ConnectionInfo connection)
    {
        var certificate = connection.ClientCertificate;
        if (certificate is not null && _ofConnection.TryGetValue(certificate, out var known)) return known;
        var address = RemoteHost.Of(connection.RemoteIpAddress) ?? "";
        if (certificate is null) return new Caller(CallerKind.Nobody, "", address);
        var named = CertificateIdentity.Of(certificate);
        var caller = new Caller(named?.Role == CertificateIdentity.NodeRole ? CallerKind.Node : CallerKind.Certificate,
            named?.Name ?? CommonName(certificate), address);
        _ofConnection.AddOrUpdate(certificate, caller);
        return caller;
    }

    /// <summary>Empty without one: no other part of the subject stands in for it.</summary>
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
