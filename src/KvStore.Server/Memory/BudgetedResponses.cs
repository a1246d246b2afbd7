using Google.Protobuf;
using Grpc.Core;
using KvStore.Server.Grpc;

namespace KvStore.Server.Memory;

/// <summary>
/// Counts every response against the <see cref="MemoryBudget"/> until it has been sent. The message of a stream waits
/// for room before it is serialized. A unary response does not, because its handler has reserved room for what it read.
/// </summary>
internal sealed class BudgetedResponses(ServerServiceDefinition.Builder builder) : PassThroughBinder(builder)
{
    public static ServerServiceDefinition Wrap(ServerServiceDefinition service)
    {
        var builder = ServerServiceDefinition.CreateBuilder();
        service.BindService(new BudgetedResponses(builder));
        return builder.Build();
    }

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        UnaryServerMethod<TRequest, TResponse>? handler)
    {
        // These methods may exceed the budget. They cannot reserve memory in advance, because the size of the response
        // is known only once the result exists.
        var mayOverdraw = method.Name is "Transaction" or "CompareAndSwap" or "Txn" or "DeleteRange" or "List"
            or "TimeToLive" or "LeaseLeases" or "LeaseTimeToLive" or "ReadChanges";
        Builder.AddMethod(method, async (TRequest request, ServerCallContext context) =>
        {
            var memory = CallMemory.Of(context);
            if (mayOverdraw) await memory.RepaidAsync(context.CancellationToken).ConfigureAwait(false);
            var response = await handler!(request, context).ConfigureAwait(false);
            memory.Response.Transfer(((IMessage)response).CalculateSize());
            return response;
        });
    }

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        ServerStreamingServerMethod<TRequest, TResponse>? handler) =>
        Builder.AddMethod(method,
            (TRequest request, IServerStreamWriter<TResponse> responses, ServerCallContext context) =>
                handler!(request, new Writer<TResponse>(responses, context), context));

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        DuplexStreamingServerMethod<TRequest, TResponse>? handler) =>
        Builder.AddMethod(method,
            (IAsyncStreamReader<TRequest> requests, IServerStreamWriter<TResponse> responses,
                ServerCallContext context) => handler!(requests, new Writer<TResponse>(responses, context), context));

    private sealed class Writer<T>(IServerStreamWriter<T> responses, ServerCallContext context) : IServerStreamWriter<T>
    {
        private readonly Reservation _memory = CallMemory.Of(context).Response;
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
                if (!_memory.TryHold(bytes)) await WaitAsync(bytes, cancellationToken).ConfigureAwait(false);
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
        }
    }
}
