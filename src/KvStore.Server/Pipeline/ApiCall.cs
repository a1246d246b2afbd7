using Grpc.Core;
using KvStore.Server.Requests;

namespace KvStore.Server.Pipeline;

/// <summary>One call of any type on its way through the stages.</summary>
/// <param name="Request">The request, or null if the requests arrive as a stream.</param>
/// <param name="Requests">The stream of requests of a duplex call.</param>
/// <param name="Responses">The stream of responses, or null for a unary call or a route.</param>
internal readonly record struct ApiCall<TRequest, TResponse>(RequestContext Context, TRequest? Request,
    IAsyncStreamReader<TRequest>? Requests = null, IServerStreamWriter<TResponse>? Responses = null);

/// <summary>
/// Serves a call. The result is the response of a unary gRPC call, and null for every other call. It is also null if
/// the request has a <see cref="IncomingRequest.Refusal"/>, which the transport must report.
/// </summary>
internal delegate Task<TResponse?> CallHandler<TRequest, TResponse>(ApiCall<TRequest, TResponse> call);
