using Grpc.Core;
using Grpc.Core.Interceptors;
using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Server.Requests;

namespace KvStore.Server.Http;

/// <summary>
/// Gives consecutive write ids to the gets and writes of a request with an idempotency key, so that their results are
/// stored in the key's session. A repeated request then sees the same results, so it takes the same path through a
/// recipe, and continues where the first attempt stopped. The recipe must make these calls one after another, and in
/// the same order in every release.
/// </summary>
/// <param name="node">The handlers of this node.</param>
/// <param name="first">The id of the first write.</param>
internal sealed class WriteIdSequence(CallInvoker node, WriteId first) : Interceptor
{
    private ulong _completed;

    public CallInvoker Invoker => node.Intercept(this);

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
        ClientInterceptorContext<TRequest, TResponse> context,
        AsyncUnaryCallContinuation<TRequest, TResponse> continuation)
    {
        if (request is not GetRequest && !TryNumber(request)) return continuation(request, context);
        return new(CallAsync(), Task.FromResult(Metadata.Empty), () => Status.DefaultSuccess, () => Metadata.Empty,
            () => { });

        async Task<TResponse> CallAsync()
        {
            if (request is GetRequest get)
                return (TResponse)(object)await GetOnceAsync(get, context.Options).ConfigureAwait(false);
            try
            {
                var response = await continuation(request, context).ResponseAsync.ConfigureAwait(false);
                _completed++;
                return response;
            }
            // The state machine has refused the write and stored that result, after which a recipe may make another.
            // Unlike RefusalProof, this list must never change, because all releases must number the writes alike.
            catch (RpcException e) when (Errors.Of(e) is
            {
                Code: NodeErrorCode.FailedPrecondition or NodeErrorCode.NotColocated or NodeErrorCode.LeaseNotFound,
                Reason: not NodeErrorReason.ClusterVersionTooLow,
            })
            {
                _completed++;
                throw;
            }
        }
    }

    /// <summary>Reads a key with a transaction, because a session stores only the results of logged commands.</summary>
    private async Task<GetResponse> GetOnceAsync(GetRequest get, CallOptions options)
    {
        var request = new TransactionRequest
        {
            Keyspace = get.Keyspace, Route = get.Route,
            Success = { new TransactionOperation { Get = new() { Key = get.Key } } },
        };
        var response = await new Kv.KvClient(Invoker).TransactionAsync(request, options).ResponseAsync
            .ConfigureAwait(false);
        return new GetResponse { Header = response.Header, Kv = response.Results[0].Get.Kvs.FirstOrDefault() };
    }

    /// <summary>Sets the write id of a request, or returns false if the request is not a write.</summary>
    private bool TryNumber(object request)
    {
        var id = new WriteId(first) { Sequence = first.Sequence + _completed };
        return request switch
        {
            PutRequest put => put.WriteId = id,
            DeleteRequest delete => delete.WriteId = id,
            CompareAndSwapRequest swap => swap.WriteId = id,
            IncrementRequest increment => increment.WriteId = id,
            TransactionRequest transaction => transaction.WriteId = id,
            _ => null,
        } is not null;
    }
}
