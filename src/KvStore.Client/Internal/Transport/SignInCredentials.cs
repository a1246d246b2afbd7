using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Transport;

/// <summary>A client's source of a password or of tokens, and its cached token. Thread-safe.</summary>
internal sealed class SignInCredentials(string name, Func<CancellationToken, ValueTask<string>> source,
    TimeProvider time)
{
    /// <summary>The password that the source returned last.</summary>
    private volatile string? _supplied;
    private volatile PasswordChange? _change;
    private volatile Token? _token;

    /// <summary>The source of an identity provider's tokens, or null if the client signs in with a password.</summary>
    public TokenSource? Tokens { get; private init; }

    /// <summary>The value of the authorization header, or null if the client must sign in first.</summary>
    public string? Authorization =>
        _token is { } token && time.GetElapsedTime(token.Got) < token.Used ? token.Authorization : null;

    /// <summary>Returns null if the options have neither a user nor a token.</summary>
    /// <exception cref="KvInvalidArgumentException">The password file or the token file cannot be used.</exception>
    public static SignInCredentials? Open(KvClientOptions options) => options.SendsSecrets
        ? new(options.User ?? "", PasswordSources.Open(options), options.TimeProvider)
        {
            Tokens = TokenSource.Open(options),
        }
        : null;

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
    public string Keep(SignInResponse answer) => Keep(answer.Token, TimeSpan.FromMilliseconds(answer.TtlMs / 2d));

    /// <summary>Caches a token for the given time, and returns its header value.</summary>
    public string Keep(string token, TimeSpan use)
    {
        var authorization = $"Bearer {token}";
        _token = new Token(authorization, time.GetTimestamp(), use);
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
