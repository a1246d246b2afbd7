using Grpc.Core;

namespace KvStore.Server.Forwarding;

/// <summary>Copies both directions of a stream between a client and another node, with their flow control.</summary>
internal static class StreamPump
{
    /// <summary>Runs until the other node closes the stream, or either side fails.</summary>
    /// <param name="call">The call to the other node, which must use the token of <paramref name="ended"/>.</param>
    /// <param name="requests">The client's requests.</param>
    /// <param name="responses">The stream to the client.</param>
    /// <param name="ended">Stops the pump. The pump cancels it before it returns.</param>
    /// <param name="delivered">Called after each response. It may throw to close the stream.</param>
    /// <param name="received">Called before each response is sent on. It may change the response.</param>
    public static async Task RunAsync<TRequest, TResponse>(AsyncDuplexStreamingCall<TRequest, TResponse> call,
        IAsyncStreamReader<TRequest> requests, IServerStreamWriter<TResponse> responses, CancellationTokenSource ended,
        Action<TResponse>? delivered = null, Action<TResponse>? received = null)
    {
        var sending = SendAsync(requests, call.RequestStream, ended.Token);
        try
        {
            while (await call.ResponseStream.MoveNext(ended.Token).ConfigureAwait(false))
            {
                received?.Invoke(call.ResponseStream.Current);
                await responses.WriteAsync(call.ResponseStream.Current).ConfigureAwait(false);
                delivered?.Invoke(call.ResponseStream.Current);
            }
        }
        finally
        {
            await ended.CancelAsync().ConfigureAwait(false);
            // When either direction breaks, the receiving side reports the cause.
            await sending.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private static async Task SendAsync<TRequest>(IAsyncStreamReader<TRequest> requests,
        IClientStreamWriter<TRequest> target, CancellationToken cancellationToken)
    {
        try
        {
            while (await requests.MoveNext(cancellationToken).ConfigureAwait(false))
                await target.WriteAsync(requests.Current, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            await target.CompleteAsync().ConfigureAwait(false);
        }
    }
}
