using Google.Protobuf;
using Grpc.Core;
using KvStore.Node;
using KvStore.Server.Requests;

namespace KvStore.Server.Grpc;

/// <summary>
/// Rejects two kinds of calls before they reach a handler. The first is a request that is not valid protobuf, which the
/// gRPC server would report as a handler failure (UNKNOWN). The second is a unary call whose deadline has already
/// passed. The gRPC server would still run such a call, and would even drop its deadline if less than one tick
/// remained.
/// </summary>
internal sealed class InvalidCallFilter(ServerServiceDefinition.Builder builder) : PassThroughBinder(builder)
{
    private const string TimeoutHeader = "grpc-timeout";
    private static readonly NodeError Late =
        new(NodeErrorCode.DeadlineExceeded, "the deadline had already passed when the call arrived; nothing was done");

    public static ServerServiceDefinition Wrap(ServerServiceDefinition service)
    {
        var builder = ServerServiceDefinition.CreateBuilder();
        service.BindService(new InvalidCallFilter(builder));
        return builder.Build();
    }

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        UnaryServerMethod<TRequest, TResponse>? handler) =>
        base.AddMethod<TRequest, TResponse>(Checked(method),
            (request, context) => HasTime(context) ? handler!(request, context) : throw Errors.ToRpc(Late));

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        ServerStreamingServerMethod<TRequest, TResponse>? handler) => base.AddMethod(Checked(method), handler);

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        DuplexStreamingServerMethod<TRequest, TResponse>? handler) => base.AddMethod(Checked(method), handler);

    private static bool HasTime(ServerCallContext context) =>
        context.Deadline == DateTime.MaxValue
            ? !context.GetHttpContext().Request.Headers.ContainsKey(TimeoutHeader) : context.Deadline > DateTime.UtcNow;

    private static Method<TRequest, TResponse> Checked<TRequest, TResponse>(Method<TRequest, TResponse> method)
        where TRequest : class
        where TResponse : class
    {
        var requests = method.RequestMarshaller;
        return new Method<TRequest, TResponse>(method.Type, method.ServiceName, method.Name,
            Marshallers.Create(requests.ContextualSerializer, Deserialize), method.ResponseMarshaller);

        TRequest Deserialize(DeserializationContext context)
        {
            try
            {
                return requests.ContextualDeserializer(context);
            }
            catch (InvalidProtocolBufferException e)
            {
                throw new RpcException(
                    new Status(StatusCode.Internal, $"the request is not well-formed protobuf: {e.Message}"));
            }
        }
    }
}
