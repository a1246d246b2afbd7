using KvStore.Node;
using KvStore.Node.Users;
using KvStore.Server.Access;
using KvStore.Server.Requests;

namespace KvStore.Server.Accounts;

/// <summary>Verifies a user name and password on the node that received the call.</summary>
internal sealed class PasswordAuthenticator(AccessGate gate, UserTableCache users, Passwords passwords)
{
    private const string Method = "/kvstore.v1.Users/SignIn";
    private static readonly NodeError
        WrongPassword = new(NodeErrorCode.Unauthenticated, "wrong name or password"),
        PlainText = new(NodeErrorCode.Unauthenticated,
            "passwords are accepted only over TLS; use an https:// endpoint"),
        StaleUsers = new(NodeErrorCode.Unavailable,
            "the name or password does not match, but this node has lost contact with the meta group and its list of "
            + "users may be stale; try another node");

    /// <summary>Returns the caller as the authenticated user.</summary>
    /// <exception cref="NodeException">The sign-in is refused.</exception>
    public async Task<Caller> CheckAsync(IncomingRequest request, Caller caller, string name, string password)
    {
        if (!request.HasTls) throw new NodeException(PlainText);
        if (await gate.ConfirmModeAsync(request.Aborted).ConfigureAwait(false) == SecurityMode.EtcdRoot)
            return await CheckEtcdRootAsync(request, caller, name, password).ConfigureAwait(false);

        var user = users.Last.FindUser(name);
        var matches = await MatchesAsync().ConfigureAwait(false);
        if (!matches)
        {
            // Refresh the user table, because the password may have been set a moment ago through another node.
            await gate.RefreshAsync(request.Aborted).ConfigureAwait(false);
            (var tried, user) = (user, users.Last.FindUser(name));
            matches = !Equals(tried?.Password, user?.Password) && await MatchesAsync().ConfigureAwait(false);
        }
        if (matches)
            caller = new Caller(CallerKind.Token, name, caller.Address) { Stamp = Tokens.StampOf(user!.Password) };
        // An unknown user name is not logged, because it may be a password typed into the wrong field.
        var access = new AccessRequest(Method, Scope.User) { Subject = user?.Name ?? "", Operations = 0 };
        var refusal = matches ? null : users.Recent() is null ? StaleUsers : WrongPassword;
        return gate.Conclude(caller, access, refusal) is { } error ? throw new NodeException(error) : caller;

        Task<bool> MatchesAsync() => passwords.MatchesAsync(password, user?.Password, request.Aborted);
    }

    private async Task<Caller> CheckEtcdRootAsync(IncomingRequest request, Caller caller, string name, string password)
    {
        var table = users.Last;
        var auth = caller.Kind == CallerKind.Anonymous ? null : EtcdAuthorizer.OnlyProtected(table);
        var user = auth?.FindUser(name);
        var matches = user is { NoPassword: false }
            && await passwords.MatchesBcryptAsync(password, user.PasswordHash, request.Aborted).ConfigureAwait(false);
        if (matches) caller = new Caller(CallerKind.Token, name, caller.Address) { Stamp = user!.Stamp };

        var refusal = auth is not null && !matches ? WrongPassword
            : matches && EtcdAuthorizer.IsRoot(table, caller) ? null : EtcdAuthorizer.RootRequired;
        var access = new AccessRequest(Method, Scope.User) { Subject = user?.Name ?? "", Operations = 0 };
        return gate.Conclude(caller, access, refusal) is { } error ? throw new NodeException(error) : caller;
    }
}
