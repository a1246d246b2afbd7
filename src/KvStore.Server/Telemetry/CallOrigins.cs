using System.Net;
using KvStore.Node.Measures;
using KvStore.Server.Access;
using KvStore.Server.Connections;
using KvStore.Server.Requests;

namespace KvStore.Server.Telemetry;

/// <summary>Finds the user and the client of a call, even if another node has forwarded it.</summary>
internal static class CallOrigins
{
    /// <summary>
    /// Carries the client's address between nodes that cannot authenticate each other. It is used only for diagnostics,
    /// never for authorization.
    /// </summary>
    public const string Header = "kvstore-client";

    private const int AddressLengthMax = 64;

    public static CallOrigin Of(RequestContext context)
    {
        var (request, caller) = (context.Request, context.Request.Caller);
        var user = caller is null ? "" : caller.Kind == CallerKind.Node ? "(node)" : caller.Name;
        if (caller is { IsForwarded: true }) return new CallOrigin(user, caller.Address);
        return (caller is null || !request.HasTls)
            && request.Header(Header) is { Length: <= AddressLengthMax } forwarded
            ? new CallOrigin(user, forwarded) : new CallOrigin(user, request.RemoteAddress);
    }

    /// <summary>Returns the client's IP address, or an empty string if it is unknown.</summary>
    public static string AddressOf(object? client) =>
        RemoteHost.Of(client is string text && IPAddress.TryParse(text, out var parsed) ? parsed : client as IPAddress)
        ?? "";
}
