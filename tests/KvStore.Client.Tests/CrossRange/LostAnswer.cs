using Grpc.Core;
using Grpc.Core.Interceptors;

namespace KvStore.Client.Tests.CrossRange;

/// <summary>
/// Simulates a lost response. After <c>Arm</c> is called, the next response to a transaction, or the next response on a
/// stream, is replaced with a connection error.
/// </summary>
internal sealed class LostAnswer : Interceptor
{
    private int _isArmed;

    public bool HasHappened { get; private set; }

    public void Arm() => Volatile.Write(ref _isArmed, 1);

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
        ClientInterceptorContext<TRequest, TResponse> context,
        AsyncUnaryCallContinuation<TRequest, TResponse> continuation)
    {
        var call = continuation(request, context);
        return request is Protocol.V1.TransactionRequest
            ? new(PassAsync(call.ResponseAsync), call.ResponseHeadersAsync, call.GetStatus, call.GetTrailers,
                call.Dispose)
            : call;
    }

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        ClientInterceptorContext<TRequest, TResponse> context,
        AsyncDuplexStreamingCallContinuation<TRequest, TResponse> continuation)
    {
        var call = continuation(context);
        return new(call.RequestStream, new Answers<TResponse>(this, call.ResponseStream), call.ResponseHeadersAsync,
            call.GetStatus, call.GetTrailers, call.Dispose);
    }

    private async Task<T> PassAsync<T>(Task<T> pending)
    {
        var answer = await pending;
        if (Interlocked.Exchange(ref _isArmed, 0) == 0) return answer;
        HasHappened = true;
        throw new RpcException(new Status(StatusCode.Unavailable, "The connection was reset."));
    }

    private sealed class Answers<T>(LostAnswer loss, IAsyncStreamReader<T> answers) : IAsyncStreamReader<T>
    {
        public T Current => answers.Current;

        public Task<bool> MoveNext(CancellationToken cancellationToken) =>
            loss.PassAsync(answers.MoveNext(cancellationToken));
    }
}
