using Grpc.Core;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Transport;

/// <summary>
/// Adds the client's token to the calls to one node, and signs in at that node if there is no valid token. An
/// unresponsive node therefore delays only the calls to that node.
/// </summary>
/// <param name="account">The account, which is shared by the handlers of all nodes.</param>
/// <param name="invoker">Returns an invoker for the same node, whose calls pass through this handler.</param>
/// <param name="timeout">The timeout of one sign-in call.</param>
internal sealed class SignInHandler(SignInCredentials account, Func<CallInvoker> invoker, TimeSpan timeout)
    : DelegatingHandler
{
    private const string SignInPath = "/kvstore.v1.Users/SignIn";
    private static readonly TimeSpan SourceTimeout = TimeSpan.FromSeconds(5);

    private readonly Lock _gate = new();
    private Task<string>? _signingIn;

    protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request,
        CancellationToken cancellationToken)
    {
        if (request.RequestUri!.AbsolutePath == SignInPath)
            return await base.SendAsync(request, cancellationToken).ConfigureAwait(false);
        string authorization;
        try
        {
            authorization =
                account.Authorization ?? await SignInOnceAsync().WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (RpcException refused)
        {
            throw new SignInException(refused);
        }
        request.Headers.TryAddWithoutValidation("authorization", authorization);
        var response = await base.SendAsync(request, cancellationToken).ConfigureAwait(false);
        if (RefusesToken(response)) account.Forget(authorization);
        return response;
    }

    private Task<string> SignInOnceAsync()
    {
        lock (_gate) return _signingIn is { IsCompleted: false } running ? running : _signingIn = SignInAsync();
    }

    private async Task<string> SignInAsync()
    {
        if (account.Tokens is { } tokens)
        {
            var (token, use) = await AskAsync("token", tokens.GetAsync).ConfigureAwait(false);
            return account.Keep(token, use);
        }
        var request = await AskAsync("password", account.RequestAsync).ConfigureAwait(false);
        return account.Keep(
            await new Protocol.V1.Users.UsersClient(invoker())
                .SignInAsync(request, deadline: Ambient.UtcNow + timeout).ResponseAsync.ConfigureAwait(false));
    }

    /// <summary>
    /// Asks the source of a password or a token. It may fail temporarily, so its failure is retried like an unavailable
    /// node.
    /// </summary>
    private static async Task<T> AskAsync<T>(string secret, Func<CancellationToken, Task<T>> source)
    {
        using var timeLimit = new CancellationTokenSource(SourceTimeout, Ambient.Time);
        var token = timeLimit.Token;
        try
        {
            // The source runs on the thread pool, because it may block and may ignore the cancellation token.
            return await Task.Run(() => source(token), token).WaitAsync(token).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            var reason =
                token.IsCancellationRequested ? $"it took more than {SourceTimeout.TotalSeconds} s" : e.Message;
            throw new RpcException(new Status(StatusCode.Unavailable, $"obtaining the {secret} failed: {reason}"));
        }
    }

    private static bool RefusesToken(HttpResponseMessage response) =>
        response.Headers.NonValidated.TryGetValues(FailureReader.ErrorTrailer, out var error)
        && error.ToString() is var text
        && Error.Parser.ParseFrom(Convert.FromBase64String(text.PadRight((text.Length + 3) / 4 * 4, '='))).Code
            is ErrorCode.Unauthenticated or ErrorCode.TokenExpired;
}

/// <summary>A call was not sent, because the sign-in that had to precede it failed.</summary>
internal sealed class SignInException(RpcException refusal) : IOException("signing in failed", refusal);
