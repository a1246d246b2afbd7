using Grpc.Core;
using Grpc.Core.Interceptors;
using Grpc.Net.Client;
using KvStore.Etcd.V3;

namespace KvStore.Jepsen.Checks;

/// <summary>
/// Adds a user's token to unary calls, and signs in again after etcd has refused the token. All clients share the
/// token, because etcd computes a slow password hash for each sign-in. Thread-safe.
/// </summary>
internal sealed class EtcdSignIn(string user, string password)
{
    private string? _token;

    /// <summary>Returns an interceptor that signs in at the channel's endpoint when there is no token.</summary>
    public Interceptor Through(GrpcChannel channel) => new TokenInterceptor(this, channel);

    private async Task<T> CallAsync<T>(GrpcChannel channel, CallOptions options,
        Func<CallOptions, AsyncUnaryCall<T>> send)
    {
        var token = Volatile.Read(ref _token);
        if (token is null)
        {
            var request = new AuthenticateRequest { Name = user, Password = password };
            Volatile.Write(ref _token,
                token = (await new Auth.AuthClient(channel).AuthenticateAsync(request, options)).Token);
        }
        try
        {
            return await send(options.WithHeaders(new Metadata { { "token", token } }));
        }
        catch (RpcException e) when (e.StatusCode == StatusCode.Unauthenticated
            || e.Status.Detail.EndsWith("revision of auth store is old", StringComparison.Ordinal))
        {
            Interlocked.CompareExchange(ref _token, null, token);
            throw;
        }
    }

    private sealed class TokenInterceptor(EtcdSignIn signIn, GrpcChannel channel) : Interceptor
    {
        /// <summary>The callers only await the response, so the call has no headers or status of its own.</summary>
        public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
            ClientInterceptorContext<TRequest, TResponse> context,
            AsyncUnaryCallContinuation<TRequest, TResponse> continuation) => new(
            signIn.CallAsync(channel, context.Options,
                options => continuation(request, new(context.Method, context.Host, options))),
            Task.FromResult(Metadata.Empty), () => Status.DefaultSuccess, () => Metadata.Empty, () => { });
    }
}
