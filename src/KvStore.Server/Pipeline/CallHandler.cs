namespace KvStore.Server.Pipeline;

/// <summary>Serves a call. The result is the response of a unary gRPC call, and null for every other call.</summary>
internal delegate Task<TResponse?> CallHandler<TRequest, TResponse>(ApiCall<TRequest, TResponse> call)
    where TRequest : class
    where TResponse : class;
