using KvStore.Server.Configuration;
using KvStore.Server.Http;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.WebConsole;

/// <summary>
/// The rules that the console adds to the authorizer, because a browser also sends requests on behalf of other
/// websites, and because the HTTP port is often reachable from more places than the client port.
/// </summary>
internal sealed class ConsolePolicy(KvStoreServerOptions options, Func<bool> hasUsers)
{
    private readonly TrustedHosts _hosts = new(options);

    public void CheckHost(HttpRequest request)
    {
        if (!_hosts.Allows(request))
            throw Forbidden(
                $"The console does not answer to the name '{request.Host.Host}'. Add it to the setting ConsoleHosts.");
    }

    /// <summary>Refuses API requests that were not made by the console's own page.</summary>
    public static void CheckOrigin(HttpRequest request)
    {
        // The scheme is not compared, because a proxy may terminate TLS.
        var sameOrigin = request.Headers.Origin.ToString() is not { Length: > 0 } origin
            || origin.Split("://") is [_, var host] && new HostString(host).Equals(request.Host);
        if (!sameOrigin || request.Headers["Sec-Fetch-Site"].ToString() is not ("" or "same-origin"))
            throw Forbidden("The console does not accept requests from other websites.");
        // A form cannot send this content type, and a script needs a preflight request, which is refused here.
        if (!HttpMethods.IsPost(request.Method) || !request.HasJsonContentType())
            throw new ConsoleRefusedException(StatusCodes.Status400BadRequest, "Expected a POST request with JSON.");
    }

    /// <summary>
    /// Why the console hides keys, lock names and range bounds, or null if only the authorizer decides. The connection
    /// plays no part, because its address and its certificate may be those of a proxy.
    /// </summary>
    public string? WhyKeysAreHidden => hasUsers() || options.ConsoleRemoteKeys
        ? null
        : "Without users, the console shows keys only if the setting ConsoleRemoteKeys is true. "
            + "See the upgrade steps of 0.10.0.";

    /// <summary>Why the console refuses writes, or null if only the authorizer decides.</summary>
    public string? WhyReadOnly => WhyKeysAreHidden ?? (hasUsers() || options.ConsoleWrites
        ? null : "Without users, the console is read-only. The setting ConsoleWrites allows changes.");

    public static ConsoleRefusedException Forbidden(string message) => new(StatusCodes.Status403Forbidden, message);
}
