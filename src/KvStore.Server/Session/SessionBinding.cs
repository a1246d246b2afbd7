using Grpc.Core;
using KvStore.Protocol.V1;
using KvStore.Server.Grpc;
using KvStore.Server.Keys;

namespace KvStore.Server.Session;

/// <summary>Binds the Kv service with its Session method on raw bytes instead of generated messages.</summary>
internal static class SessionBinding
{
    public static ServerServiceDefinition Bind(KvService service, SessionService sessions)
    {
        var builder = ServerServiceDefinition.CreateBuilder();
        Kv.BindService(service).BindService(new SessionExcludingBinder(builder));
        builder.AddMethod(RawMessages.Session, sessions.RunAsync);
        return builder.Build();
    }

    private sealed class SessionExcludingBinder(ServerServiceDefinition.Builder builder) : PassThroughBinder(builder)
    {
        public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
            DuplexStreamingServerMethod<TRequest, TResponse>? handler)
        {
            if (method.Name != RawMessages.Session.Name) base.AddMethod(method, handler);
        }
    }
}
