using Grpc.Core;
using KvStore.Node;
using KvStore.Server.Access;
using KvStore.Server.Http;
using KvStore.StateMachine.Users;
using KvStore.Storage.Engine;
using Microsoft.AspNetCore.Authentication.Cookies;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.WebConsole;

/// <summary>
/// The features that the browser offers. This only hides controls; every call is authorized separately.
/// </summary>
internal sealed record SessionView(ulong Node, string? User, bool MaySignOut, bool MaySeeCluster, bool MaySeeUsers,
    string? WhyKeysAreHidden, string? WhyReadOnly, string[] Keyspaces);

/// <summary>Keeps a signed-in user's token in a cookie, and describes that user's permissions.</summary>
internal sealed class ConsoleSessions(KvNode node, AccessGate gate, CallerAuthenticator callers, ConsolePolicy policy)
{
    private const string SignInPath = "/console/api/sign-in";

    /// <summary>An identity provider's token can be larger than a browser allows for one cookie.</summary>
    private static readonly ChunkingCookieManager Cookies = new();

    // Browsers send a cookie to all ports of a host, so each cluster uses its own cookie name.
    private readonly string _cookie = $"__Host-kvstore-{Convert.ToHexStringLower(node.ClusterId.Span)}";

    public string? TokenOf(HttpContext http) => Cookies.GetRequestCookie(http, _cookie);

    public async Task SignInAsync(HttpContext http, ConsoleCalls calls, string name, string password)
    {
        var response = await calls.Users.SignInAsync(new() { Name = name, Password = password }, ConsoleCalls.Options);
        Keep(http, response.Token, TimeSpan.FromMilliseconds(response.TtlMs));
    }

    /// <summary>Signs in with an identity provider's token. The session lasts until that token expires.</summary>
    public async Task SignInAsync(HttpContext http, string token)
    {
        var caller = await callers.IdentifyAsync(HttpExchange.Of(http), token).ConfigureAwait(false);
        if (caller.Token is null && caller.TokenRefusal is null)
            throw new ConsoleRefusedException(StatusCodes.Status401Unauthorized,
                "Expected a JWT of a trusted issuer. Tokens need TLS and a cluster with users.");
        var access = new AccessRequest(SignInPath, Scope.User) { Subject = caller.Name };
        if (await gate.DecideAsync(caller, access, http.RequestAborted).ConfigureAwait(false) is { } refusal)
            throw new NodeException(refusal);
        Keep(http, token, maxAge: null);
    }

    public Task SignOutAsync(HttpContext http)
    {
        Cookies.DeleteCookie(http, _cookie, Cookie(maxAge: null));
        http.Response.StatusCode = StatusCodes.Status204NoContent;
        return Task.CompletedTask;
    }

    /// <exception cref="RpcException">The cluster has users, and the caller is not signed in.</exception>
    public async Task RequireUserAsync(ConsoleCalls calls)
    {
        if (!gate.LastUsers.IsEmpty) await calls.Users.WhoAmIAsync(new(), ConsoleCalls.Options);
    }

    public async Task<SessionView> DescribeAsync(HttpContext http, ConsoleCalls calls)
    {
        // Use the map call rather than WhoAmI, because it also works while the node is partitioned from the cluster,
        // which is when the overview is needed most.
        var map = await calls.MapAsync().ConfigureAwait(false);
        var name = gate.LastUsers.IsEmpty ? null : await NameAsync(calls).ConfigureAwait(false);
        var rights = name is null ? null : RightsOf(http);
        return new SessionView(node.Id.Value, name, TokenOf(http) is not null, rights?.Admin != AdminPermissions.None,
            rights?.Admin.HasFlag(AdminPermissions.Users)
            ?? true, policy.WhyKeysAreHidden, policy.WhyReadOnly,
            [
                .. map.Ranges.Select(range => range.Keyspace).Distinct()
                    .Where(keyspace => keyspace != "system" && rights?.Readable(keyspace).Count != 0),
            ]);
    }

    /// <summary>The intervals that the caller may read, in order. An empty end is the end of the keyspace.</summary>
    public async Task<IReadOnlyList<KeyBounds>> ReadableAsync(HttpContext http, ConsoleCalls calls, string keyspace) =>
        !gate.LastUsers.IsEmpty && (await calls.Users.WhoAmIAsync(new(), ConsoleCalls.Options)).User is not null
            ? RightsOf(http)?.Readable(keyspace) ?? [] : [default];

    private UserPermissions? RightsOf(HttpContext http) =>
        HttpExchange.Of(http).Caller is { } caller ? Authorizer.PermissionsOf(gate.LastUsers, caller) : null;

    private void Keep(HttpContext http, string token, TimeSpan? maxAge)
    {
        Cookies.AppendResponseCookie(http, _cookie, token, Cookie(maxAge));
        http.Response.StatusCode = StatusCodes.Status204NoContent;
    }

    private static async Task<string?> NameAsync(ConsoleCalls calls)
    {
        try
        {
            return (await calls.Users.WhoAmIAsync(new(), ConsoleCalls.Options)).User?.Name;
        }
        catch (RpcException e) when (e.StatusCode == StatusCode.Unavailable)
        {
            return null;
        }
    }

    private static CookieOptions Cookie(TimeSpan? maxAge) =>
        new() { HttpOnly = true, Secure = true, SameSite = SameSiteMode.Strict, Path = "/", MaxAge = maxAge };
}
