using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Transport;

/// <summary>Name and password of a client, and the token that it has got for them. Thread-safe.</summary>
internal sealed class Account(string name, Func<CancellationToken, ValueTask<string>> source, TimeProvider time)
{
    /// <summary>The password that the source returned last.</summary>
    private volatile string? _supplied;
    private volatile PasswordChange? _change;
    private volatile Token? _token;

    /// <summary>The value of the header; null: it has to sign in.</summary>
    public string? Authorization =>
        _token is { } token && time.GetElapsedTime(token.Got) < token.Used ? token.Authorization : null;

    /// <summary>Asks the source for the current password. It throws whatever the source throws.</summary>
    public async Task<SignInRequest> RequestAsync(CancellationToken cancellationToken)
    {
        var password = await source(cancellationToken).ConfigureAwait(false);
        if (string.IsNullOrEmpty(password)) throw new InvalidOperationException("The password is empty.");
        _supplied = password;
        return new SignInRequest { Name = name, Password = _change is { } c && c.Old == password ? c.New : password };
    }

    /// <summary>For half of its life, since the nodes' clocks differ.</summary>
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

    /// <summary>A client that has set its own password uses it for as long as the source returns the old one.</summary>
    public void PasswordSet(string user, string newPassword)
    {
        if (user == name) (_change, _token) = (new PasswordChange(_supplied, newPassword), null);
    }

    private sealed record PasswordChange(string? Old, string New);

    private sealed record Token(string Authorization, long Got, TimeSpan Used);
}
