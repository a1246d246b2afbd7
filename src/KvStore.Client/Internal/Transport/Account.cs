using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Transport;

/// <summary>Name and password of a client, and the token that it has got for them. Thread-safe.</summary>
internal sealed class Account(string name, string password, TimeProvider time)
{
    private volatile string _password = password;
    private volatile Token? _token;

    public SignInRequest Request => new() { Name = name, Password = _password };

    /// <summary>The value of the header; null: it has to sign in.</summary>
    public string? Authorization =>
        _token is { } token && time.GetElapsedTime(token.Got) < token.Used ? token.Authorization : null;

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

    /// <summary>A client that has set its own password goes on with that.</summary>
    public void PasswordSet(string user, string newPassword)
    {
        if (user == name) (_password, _token) = (newPassword, null);
    }

    private sealed record Token(string Authorization, long Got, TimeSpan Used);
}
