using Google.Protobuf;
using Grpc.Core;
using KvStore.Protocol.V1;
using KvStore.Server.Grpc;
using KvStore.Server.Keys;

namespace KvStore.Server.Session;

/// <summary>
/// Binds the Kv service with faster serialization than the generated code has. The Session method works on raw bytes,
/// and unary responses, such as the pages of a scan, are written into large buffers.
/// </summary>
internal static class SessionBinding
{
    public static ServerServiceDefinition Bind(KvService service, SessionService sessions)
    {
        var builder = ServerServiceDefinition.CreateBuilder();
        Kv.BindService(service).BindService(new Binder(builder));
        builder.AddMethod(RawMessages.Session, sessions.RunAsync);
        return builder.Build();
    }

    private sealed class Binder(ServerServiceDefinition.Builder builder) : PassThroughBinder(builder)
    {
        public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
            UnaryServerMethod<TRequest, TResponse>? handler)
        {
            var responses = Marshallers.Create(
                static (response, context) => LargeBufferWriter.Serialize((IMessage)response, context),
                method.ResponseMarshaller.ContextualDeserializer);
            base.AddMethod(new(method.Type, method.ServiceName, method.Name, method.RequestMarshaller, responses),
                handler);
        }

        public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
            DuplexStreamingServerMethod<TRequest, TResponse>? handler)
        {
            if (method.Name != RawMessages.Session.Name) base.AddMethod(method, handler);
        }
    }
}
