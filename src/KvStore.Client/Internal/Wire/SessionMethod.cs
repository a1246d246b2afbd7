using Grpc.Core;

namespace KvStore.Client.Internal.Wire;

/// <summary>
/// The gRPC method kvstore.v1.Kv/Session, with custom marshallers that do not allocate protobuf message objects.
/// </summary>
internal static class SessionMethod
{
    public static readonly Method<OutgoingRequest, IncomingResponse> Instance =
        new(MethodType.DuplexStreaming, "kvstore.v1.Kv", "Session",
        Marshallers.Create<OutgoingRequest>(OutgoingRequest.Serialize,
            static _ => throw new NotSupportedException("A client does not read requests.")),
        Marshallers.Create<IncomingResponse>(
            static (_, _) => throw new NotSupportedException("A client does not write responses."),
            IncomingResponse.Deserialize));
}
