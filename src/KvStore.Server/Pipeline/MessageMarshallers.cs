using Google.Protobuf;
using Grpc.Core;

namespace KvStore.Server.Pipeline;

/// <summary>
/// Improves on the generated marshallers. A request that is not valid protobuf gets an error of its own, whereas the
/// gRPC server would report a handler failure (UNKNOWN). Unary responses, such as the pages of a scan, are written into
/// large buffers.
/// </summary>
internal static class MessageMarshallers
{
    public static Method<TRequest, TResponse> For<TRequest, TResponse>(Method<TRequest, TResponse> method)
    {
        var (requests, responses) = (method.RequestMarshaller, method.ResponseMarshaller);
        if (method.Type == MethodType.Unary)
            responses = Marshallers.Create(
                static (response, context) => LargeBufferWriter.Serialize((IMessage)response!, context),
                responses.ContextualDeserializer);
        return new(method.Type, method.ServiceName, method.Name,
            Marshallers.Create(requests.ContextualSerializer, Deserialize), responses);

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
