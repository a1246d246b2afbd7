using System.Globalization;
using System.Net;
using System.Runtime.ExceptionServices;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Transport;

/// <summary>
/// Gives the calls to one node the client's token, and signs in there when it has none. A node that is silent holds up
/// its own calls only.
/// </summary>
/// <param name="account">Shared by all nodes.</param>
/// <param name="invoker">To that node, through this handler.</param>
internal sealed class SignInHandler(Account account, Func<CallInvoker> invoker) : DelegatingHandler
{
    private const string SignInPath = "/kvstore.v1.Users/SignIn", StatusHeader = "grpc-status";
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(5);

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
            if (refused.Status.DebugException is HttpRequestException cause) ExceptionDispatchInfo.Throw(cause);
            return AnswerOf(refused);
        }
        request.Headers.TryAddWithoutValidation("authorization", authorization);
        var response = await base.SendAsync(request, cancellationToken).ConfigureAwait(false);
        if (response.Headers.NonValidated.TryGetValues(StatusHeader, out var status)
            && status.ToString() == TextOf(StatusCode.Unauthenticated))
            account.Forget(authorization);
        return response;
    }

    private Task<string> SignInOnceAsync()
    {
        lock (_gate) return _signingIn is { IsCompleted: false } running ? running : _signingIn = SignInAsync();
    }

    private async Task<string> SignInAsync() =>
        account.Keep(
            await new Protocol.V1.Users.UsersClient(invoker())
                .SignInAsync(account.Request, deadline: DateTime.UtcNow + Patience).ResponseAsync
                .ConfigureAwait(false));

    /// <summary>The call ends as signing in has: an exception from here would lose the node's error.</summary>
    private static HttpResponseMessage AnswerOf(RpcException refused)
    {
        var error = refused.Trailers.GetValueBytes(FailureReader.ErrorTrailer)
            ?? new Error
            {
                Code = ErrorCode.Unavailable, Message = $"signing in: {refused.StatusCode}: {refused.Status.Detail}",
            }.ToByteArray();
        return new HttpResponseMessage(HttpStatusCode.OK)
        {
            Version = HttpVersion.Version20,
            Content = new ByteArrayContent([]) { Headers = { ContentType = new("application/grpc") } },
            Headers =
            {
                { StatusHeader, TextOf(StatusCode.Unavailable) },
                { FailureReader.ErrorTrailer, Convert.ToBase64String(error) },
            },
        };
    }

    private static string TextOf(StatusCode code) => ((int)code).ToString(CultureInfo.InvariantCulture);
}
