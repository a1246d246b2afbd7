using Grpc.Core;

namespace KvStore.Client.Internal.ReleasedServer;

/// <summary>A method of a server of release 0.5.0, which is called with the message types of this release.</summary>
internal interface ITranslatedMethod<TRequest, TResponse>
{
    AsyncUnaryCall<TResponse> Unary(CallOptions options, TRequest request);

    AsyncServerStreamingCall<TResponse> ServerStreaming(CallOptions options, TRequest request);

    AsyncDuplexStreamingCall<TRequest, TResponse> Duplex(CallOptions options);
}
