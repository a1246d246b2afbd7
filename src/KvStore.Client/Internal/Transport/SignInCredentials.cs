using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Transport;

/// <summary>A client's user name and password source, and its cached sign-in token. Thread-safe.</summary>
internal sealed class SignInCredentials(string name, Func<CancellationToken, ValueTask<string>> source,
    TimeProvider time)
{
    /// <summary>The password that the source returned last.</summary>
    private volatile string? _supplied;
    private volatile PasswordChange? _change;
    private volatile Token? _token;

    /// <summary>The value of the authorization header, or null if the client must sign in first.</summary>
    public string? Authorization =>
        _token is { } token && time.GetElapsedTime(token.Got) < token.Used ? token.Authorization : null;

    /// <summary>
    /// Builds a sign-in request with the current password. Exceptions from the password source are propagated.
    /// </summary>
    public async Task<SignInRequest> RequestAsync(CancellationToken cancellationToken)
    {
        var password = await source(cancellationToken).ConfigureAwait(false);
        if (string.IsNullOrEmpty(password)) throw new InvalidOperationException("The password is empty.");
        _supplied = password;
        return new SignInRequest { Name = name, Password = _change is { } c && c.Old == password ? c.New : password };
    }

    /// <summary>
    /// Caches a token and returns its header value. The token is used for only half of its TTL, because the nodes'
    /// clocks may differ.
    /// </summary>
    public string Keep(SignInResponse answer)
    {
        var authorization = $"Bearer {answer.Token}";
        _token = new Token(authorization, time.GetTimestamp(), TimeSpan.FromMilliseconds(answer.TtlMs / 2d));
        return authorization;
    }

    public void Forget(string authorization)
    {
        if (_token?.Authorization == authorization) _token = null;
    }

    /// <summary>
    /// Records a password change. If the client has changed its own password, it uses the new password for as long as
    /// the source still returns the old password.
    /// </summary>
    public void PasswordSet(string user, string newPassword)
    {
        if (user == name) (_change, _token) = (new PasswordChange(_supplied, newPassword), null);
    }

    private sealed record PasswordChange(string? Old, string New);

    private sealed record Token(string Authorization, long Got, TimeSpan Used);
}
