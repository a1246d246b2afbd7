using Grpc.Core;
using KvStore.Node;
using KvStore.Server.Access;
using KvStore.Server.Accounts;
using KvStore.Server.Http;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Protos.Commands;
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

/// <summary>Starts and ends each <see cref="ConsoleSession"/>, and describes its user's permissions.</summary>
internal sealed class ConsoleSessions(KvNode node, AccessGate gate, CallerAuthenticator callers, UserChanges changes,
    ConsolePolicy policy)
{
    private const string SignInPath = "/console/api/sign-in", SignOutPath = "/console/api/sign-out";

    /// <summary>An identity provider's token can be larger than a browser allows for one cookie.</summary>
    private static readonly ChunkingCookieManager Cookies = new();

    // Browsers send a cookie to all ports of a host, so each cluster uses its own cookie name.
    private readonly string _cookie = $"__Host-kvstore-{Convert.ToHexStringLower(node.ClusterId.Span)}";

    public string? TokenOf(HttpContext http) => Cookies.GetRequestCookie(http, _cookie);

    public async Task SignInAsync(HttpContext http, ConsoleCalls calls, string name, string password)
    {
        var response = await calls.Users.SignInAsync(new() { Name = name, Password = password }, ConsoleCalls.Options);
        await StartAsync(http, name, response.Token, TimeSpan.FromMilliseconds(response.TtlMs)).ConfigureAwait(false);
    }

    /// <summary>Signs in with an identity provider's token. The session lasts until that token expires.</summary>
    public async Task SignInAsync(HttpContext http, string token)
    {
        var caller = await callers.IdentifyAsync(HttpExchange.Of(http), token).ConfigureAwait(false);
        if (caller is { Token: null, TokenRefusal: null } or { Session: not null })
            throw new ConsoleRefusedException(StatusCodes.Status401Unauthorized,
                "Expected a JWT of a trusted issuer. Tokens need TLS and a cluster with users.");
        var access = new AccessRequest(SignInPath, Scope.User) { Subject = caller.Name };
        if (await gate.DecideAsync(caller, access, http.RequestAborted).ConfigureAwait(false) is { } refusal)
            throw new NodeException(refusal);
        await StartAsync(http, caller.Name, token, maxAge: null).ConfigureAwait(false);
    }

    /// <summary>Ends all sessions of the user on all nodes. The cookie is deleted even if that fails.</summary>
    public async Task SignOutAsync(HttpContext http)
    {
        Cookies.DeleteCookie(http, _cookie, Cookie(maxAge: null));
        http.Response.StatusCode = StatusCodes.Status204NoContent;
        try
        {
            var caller = await callers.IdentifyAsync(HttpExchange.Of(http), TokenOf(http)).ConfigureAwait(false);
            if (caller.Session is { } session)
                await EndAsync(caller, session, http.RequestAborted).ConfigureAwait(false);
        }
        catch (NodeException e)
        {
            throw new ConsoleRefusedException(StatusCodes.Status503ServiceUnavailable,
                "This browser is signed out, but a copy of its cookie may stay valid until it expires or you sign out "
                + $"again. The cluster did not record the sign-out: {e.Message}");
        }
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

    private async Task StartAsync(HttpContext http, string name, string token, TimeSpan? maxAge)
    {
        // A sign-out that this node has not applied yet would end the new session. The wait is limited, because the
        // overview is needed most while the cluster has no quorum.
        await gate.RefreshAsync(http.RequestAborted).AsTask()
            .WaitAsync(ConsoleCalls.NodeTimeout, Ambient.Time, http.RequestAborted)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        var users = gate.LastUsers;
        var userId = users.FindUser(name)?.Id ?? users.FindIdentity(name)?.Id
            ?? throw new ConsoleRefusedException(StatusCodes.Status401Unauthorized,
                $"{name} is not a user of the cluster. The root of an etcd keyspace needs its client certificate.");
        var cookie = new ConsoleSession(userId, users.State.Revision).Seal(token, users);
        Cookies.AppendResponseCookie(http, _cookie, cookie, Cookie(maxAge));
        http.Response.StatusCode = StatusCodes.Status204NoContent;
    }

    /// <exception cref="NodeException">The session may still be open.</exception>
    private async Task EndAsync(Caller caller, ConsoleSession session, CancellationToken cancellationToken)
    {
        var access = new AccessRequest(SignOutPath, Scope.User) { Subject = caller.Name, MayExceedRateLimit = true };
        var refusal = await gate.DecideAsync(caller, access, cancellationToken).ConfigureAwait(false);
        // The cookie of a session that has already ended must not end the user's newer sessions.
        if (refusal?.Code is NodeErrorCode.TokenExpired or NodeErrorCode.Unauthenticated) return;
        if ((refusal ?? node.Map?.Check(ClusterFeature.SignOuts)) is { } error) throw new NodeException(error);

        // The change is refused only if the user no longer exists, which ends the session too.
        var change = new ChangeUsers { SignedOutUser = session.UserId };
        await changes.TryProposeAsync(change, context: null).ConfigureAwait(false);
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
