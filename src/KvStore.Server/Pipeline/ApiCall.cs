using Grpc.Core;

namespace KvStore.Server.Pipeline;

/// <summary>One call of any type on its way through the stages.</summary>
/// <param name="Method">The gRPC method, with which the call can be forwarded, or null for a route.</param>
/// <param name="Request">The request, or null if the requests arrive as a stream.</param>
/// <param name="Requests">The stream of requests of a duplex call.</param>
/// <param name="Responses">The stream of responses, or null for a unary call or a route.</param>
internal readonly record struct ApiCall<TRequest, TResponse>(Method<TRequest, TResponse>? Method,
    ServerCallContext Context, TRequest? Request, IAsyncStreamReader<TRequest>? Requests = null,
    IServerStreamWriter<TResponse>? Responses = null)
    where TRequest : class
    where TResponse : class;
