using Google.Protobuf;
using Grpc.Core;
using KvStore.Server.Methods;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;

namespace KvStore.Server.Memory;

/// <summary>
/// Counts every response against the <see cref="MemoryBudget"/> until it has been sent. The message of a stream waits
/// for room and for its turn before it is serialized. A unary response does not, because its handler has waited.
/// </summary>
internal sealed class BudgetedResponses(MemoryBudget budget) : PipelineStage(StageScope.Request)
{
    public override CallHandler<TRequest, TResponse> Wrap<TRequest, TResponse>(ApiMethod method,
        CallHandler<TRequest, TResponse> next)
    {
        if (method.Api == ApiKind.Console) return call => AttachAsync(call, next);
        if (method.IsStream)
            return method.IsRoute ? next
                : call => next(call with { Responses = new Writer<TResponse>(call.Responses!, call.Context) });
        return async call =>
        {
            var memory = call.Context.Memory;
            if (method.MayOverdraw) await memory.RepaidAsync(call.Context.CancellationToken).ConfigureAwait(false);
            var response = await next(call).ConfigureAwait(false);
            // A route counts its response when it has serialized it.
            if (response is IMessage message) memory.Response.Transfer(message.CalculateSize());
            return response;
        };
    }

    /// <summary>Puts a request of the HTTP port under the budget, as the client port does for its own.</summary>
    private async Task<TResponse?> AttachAsync<TRequest, TResponse>(ApiCall<TRequest, TResponse> call,
        CallHandler<TRequest, TResponse> next)
    {
        var memory = call.Context.Request.Memory = new CallMemory(budget, call.Context.Request, isGrpc: false);
        try
        {
            return await next(call).ConfigureAwait(false);
        }
        finally
        {
            memory.Complete();
        }
    }

    private sealed class Writer<T>(IServerStreamWriter<T> responses, RequestContext context) : IServerStreamWriter<T>
    {
        private readonly Reservation _memory = context.Memory.Response;
        private readonly CancellationToken _cancelled = context.CancellationToken;

        public WriteOptions? WriteOptions { get => responses.WriteOptions; set => responses.WriteOptions = value; }

        public Task WriteAsync(T message) => WriteAsync(message, CancellationToken.None);

        public Task WriteAsync(T message, CancellationToken cancellationToken)
        {
            // The responses of a session are already serialized, and the session counts them against the budget itself.
            var bytes = (message as IMessage)?.CalculateSize() ?? 0;
            return bytes < Reservation.BytesMin && _memory.Bytes == 0
                ? responses.WriteAsync(message, cancellationToken) : SendAsync(message, bytes, cancellationToken);
        }

        private async Task SendAsync(T message, int bytes, CancellationToken cancellationToken)
        {
            try
            {
                if (bytes > LargeReads.SmallBytesMax || !_memory.TryHold(bytes))
                    await WaitAsync(bytes, cancellationToken).ConfigureAwait(false);
                _memory.Transfer(bytes);
                await responses.WriteAsync(message, cancellationToken).ConfigureAwait(false);
            }
            finally
            {
                _memory.Release();
            }
        }

        private async Task WaitAsync(int bytes, CancellationToken cancellationToken)
        {
            using var either = CancellationTokenSource.CreateLinkedTokenSource(_cancelled, cancellationToken);
            await _memory.HoldUnsentAsync(bytes, either.Token).ConfigureAwait(false);
            await _memory.Call.WaitForTurnAsync(bytes, either.Token).ConfigureAwait(false);
        }
    }
}
