using Google.Protobuf;
using Grpc.Core;
using KvStore.Server.Http;
using KvStore.Server.Methods;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace KvStore.Server.Grpc;

/// <summary>Serves the methods through the gRPC server.</summary>
internal sealed class GrpcTransport : IApiTransport
{
    private readonly ServerServiceDefinition.Builder _services = ServerServiceDefinition.CreateBuilder();

    public static RequestContext ContextOf(ApiMethod method, ServerCallContext call) =>
        new(HttpExchange.Of(call.GetHttpContext()), method, call.Deadline, call.CancellationToken);

    /// <summary>
    /// Returns the error for a handler's exception, or null for a cancellation. The gRPC server closes the response at
    /// the deadline while the handler still runs, and would log the resulting exception as an error of the node.
    /// </summary>
    public static RpcException? ErrorOf(Exception failure, RequestContext context)
    {
        var bytesMax = context.IsForwarded ? ErrorMetadata.NodeBytesMax : ErrorMetadata.ClientBytesMax;
        if (ErrorMetadata.Of(failure, context, bytesMax) is { } error)
            return StandardErrorDetails.AddTo(error, context.Method, context.IsForwarded);
        return failure is OperationCanceledException ? null : new(new Status(StatusCode.Cancelled, failure.Message));
    }

    public ServerServiceDefinition Build() => _services.Build();

    public void Add<TRequest, TResponse>(ApiMethod method, Method<TRequest, TResponse> wire,
        CallHandler<TRequest, TResponse> handler)
        where TRequest : class
        where TResponse : class
    {
        if (wire.Type == MethodType.Unary)
            _services.AddMethod(wire, (TRequest request, ServerCallContext call) =>
                ServeAsync(wire, handler, new(ContextOf(method, call), request)));
        else if (wire.Type == MethodType.ServerStreaming)
            _services.AddMethod(wire,
                (TRequest request, IServerStreamWriter<TResponse> responses, ServerCallContext call) =>
                    ServeAsync(wire, handler, new(ContextOf(method, call), request, null, responses)));
        else
            _services.AddMethod(wire,
                (IAsyncStreamReader<TRequest> requests, IServerStreamWriter<TResponse> responses,
                    ServerCallContext call) =>
                    ServeAsync(wire, handler, new(ContextOf(method, call), null, requests, responses)));
    }

    private static async Task<TResponse> ServeAsync<TRequest, TResponse>(Method<TRequest, TResponse> wire,
        CallHandler<TRequest, TResponse> handler, ApiCall<TRequest, TResponse> call)
        where TRequest : class
        where TResponse : class
    {
        try
        {
            var response = await handler(call).ConfigureAwait(false);
            if (call.Context.Request.Refusal is not { } refusal) return response!;

            Refuse((HttpExchange)call.Context.Request, ErrorOf(refusal, call.Context)!);
            return wire.ResponseMarshaller.Parse(ByteString.Empty);
        }
        catch (Exception e) when (ErrorOf(e, call.Context) is { } error && error != e)
        {
            throw error;
        }
    }

    /// <summary>
    /// Fails a unary call without an exception. The gRPC server then requires a response message, which is discarded
    /// here, because the retry policy of a gRPC client applies only to a response that consists of its trailers.
    /// </summary>
    private static void Refuse(HttpExchange exchange, RpcException error)
    {
        var call = exchange.GrpcCall!;
        call.Status = error.Status;
        foreach (var trailer in error.Trailers) call.ResponseTrailers.Add(trailer);

        var discarded = new StreamResponseBodyFeature(Stream.Null);
        exchange.Http.Features.Set<IHttpResponseBodyFeature>(discarded);
        exchange.OnCompleted(static body => ((StreamResponseBodyFeature)body).CompleteAsync(), discarded);
    }
}
