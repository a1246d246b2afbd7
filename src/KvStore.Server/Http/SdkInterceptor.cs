using Grpc.Core;
using Grpc.Core.Interceptors;
using KvStore.Protocol.V1;
using KvStore.Server.Requests;

namespace KvStore.Server.Http;

/// <summary>
/// Adapts the calls of the SDK client that serves one HTTP request. It hides the other nodes, so that this node
/// forwards every call as the request's user. With an idempotency key, it also stores the result of each get and write
/// in the key's session. A repeated request then sees the same results, so it takes the same path through a recipe, and
/// continues where the first attempt stopped. The client must make these calls one after another.
/// </summary>
/// <param name="node">The handlers of this node.</param>
/// <param name="firstWrite">The id of the first write, or null to let the client open its own session.</param>
/// <param name="backend">Explains errors.</param>
internal sealed class SdkInterceptor(CallInvoker node, WriteId? firstWrite, HttpBackend backend) : Interceptor
{
    private ulong _completedWrites;

    public CallInvoker Invoker => node.Intercept(this);

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
        ClientInterceptorContext<TRequest, TResponse> context,
        AsyncUnaryCallContinuation<TRequest, TResponse> continuation)
    {
        return new(CallAsync(), Task.FromResult(Metadata.Empty), () => Status.DefaultSuccess, () => Metadata.Empty,
            () => { });

        async Task<TResponse> CallAsync()
        {
            if (firstWrite is not null && request is OpenSessionRequest)
                return (TResponse)(object)new OpenSessionResponse
                {
                    SessionGroup = firstWrite.SessionGroup, SessionIndex = firstWrite.SessionIndex,
                };
            if (firstWrite is not null && request is GetRequest get)
                return (TResponse)(object)await GetOnceAsync(get, context.Options).ConfigureAwait(false);
            var id = firstWrite is null ? null : WriteIdOf(request);
            if (id is not null)
                (id.LowestAwaited, id.Sequence) = (firstWrite!.LowestAwaited, firstWrite.Sequence + _completedWrites);
            try
            {
                var response = await continuation(request, context).ResponseAsync.ConfigureAwait(false);
                if (id is not null) _completedWrites++;
                if (response is ClusterMap map) map.Nodes.Clear();
                return response;
            }
            catch (RpcException e) when (id is not null && DetailsOf(e) is { Code: ErrorCode.SessionExpired })
            {
                // The client would open the same session again, and repeat the write until its timeout.
                throw Errors.ToRpc(backend.ExplainExpiredSession());
            }
            catch (RpcException e) when (id is not null && IsStoredRefusal(e))
            {
                _completedWrites++;
                throw;
            }
        }
    }

    /// <summary>Reads a key with a transaction, because a session stores only the results of logged commands.</summary>
    private async Task<GetResponse> GetOnceAsync(GetRequest get, CallOptions options)
    {
        var request = new TransactionRequest
        {
            Keyspace = get.Keyspace, Route = get.Route, WriteId = firstWrite!.Clone(),
            Success = { new TransactionOperation { Get = new() { Key = get.Key } } },
        };
        var response = await new Kv.KvClient(Invoker).TransactionAsync(request, options).ResponseAsync
            .ConfigureAwait(false);
        return new GetResponse { Header = response.Header, Kv = response.Results[0].Get.Kvs.FirstOrDefault() };
    }

    /// <summary>Whether the state machine has refused the write, after which a recipe may make another one.</summary>
    private static bool IsStoredRefusal(RpcException error) => DetailsOf(error) is
    {
        Code: ErrorCode.FailedPrecondition or ErrorCode.NotColocated or ErrorCode.LeaseNotFound,
        Reason: not ErrorReason.ClusterVersionTooLow,
    };

    private static Error? DetailsOf(RpcException error) =>
        error.Trailers.GetValueBytes(Errors.Trailer) is { } details ? Error.Parser.ParseFrom(details) : null;

    private static WriteId? WriteIdOf(object request) => request switch
    {
        PutRequest put => put.WriteId,
        DeleteRequest delete => delete.WriteId,
        CompareAndSwapRequest swap => swap.WriteId,
        IncrementRequest increment => increment.WriteId,
        TransactionRequest transaction => transaction.WriteId,
        _ => null,
    };
}
