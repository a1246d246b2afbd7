extern alias released;
using System.Diagnostics.CodeAnalysis;
using Grpc.Core;

namespace KvStore.Client.Internal.ReleasedServer;

/// <summary>
/// Passes calls to the in-process handlers of a server of release 0.5.0. They accept only that release's message
/// types, so each message is copied.
/// </summary>
internal sealed class TranslatingInvoker(CallInvoker server) : CallInvoker
{
    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(Method<TRequest, TResponse> method,
        string? host, CallOptions options, TRequest request) => Translate(method).Unary(options, request);

    public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request) =>
        Translate(method).ServerStreaming(options, request);

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options) => Translate(method).Duplex(options);

    public override TResponse BlockingUnaryCall<TRequest, TResponse>(Method<TRequest, TResponse> method, string? host,
        CallOptions options, TRequest request) => throw new NotSupportedException("Local calls are asynchronous.");

    public override AsyncClientStreamingCall<TRequest, TResponse> AsyncClientStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options) =>
        throw new NotSupportedException("The server has no client-streaming calls.");

    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = Messages.KeptByServer)]
    private static Type ReleasedType<T>(IMethod method) =>
        typeof(released::KvStore.Protocol.V1.KeyValue).Assembly.GetType(typeof(T).FullName!)
        ?? throw new RpcException(new Status(StatusCode.Unimplemented, $"Release 0.5.0 lacks {method.FullName}."));

    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = "All type arguments are reference types.")]
    private ITranslatedMethod<TRequest, TResponse> Translate<TRequest, TResponse>(Method<TRequest, TResponse> method) =>
        (ITranslatedMethod<TRequest, TResponse>)Activator.CreateInstance(typeof(TranslatedMethod<,,,>).MakeGenericType(
            typeof(TRequest), typeof(TResponse), ReleasedType<TRequest>(method), ReleasedType<TResponse>(method)),
            server, method)!;
}
