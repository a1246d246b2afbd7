using System.Text.Json;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Protocol.V1;
using KvStore.Server.Methods;
using KvStore.Server.Requests;

namespace KvStore.Server.Grpc;

/// <summary>
/// Adds gRPC's standard error details, a <c>google.rpc.Status</c> with an <c>ErrorInfo</c>. The few fields are encoded
/// here, because the package that has these messages would become a dependency of every embedding application.
/// </summary>
internal static class StandardErrorDetails
{
    public const string Trailer = "grpc-status-details-bin";
    private const string Domain = "kvstore", InfoType = "type.googleapis.com/google.rpc.ErrorInfo";

    /// <summary>
    /// Returns the failure with the details if they fit beside its other metadata. The etcd API has none, because
    /// etcd's clients compare whole statuses. Forwarded calls get theirs from the node that the client has called.
    /// </summary>
    public static RpcException AddTo(RpcException failure, ApiMethod? method, bool isForwarded)
    {
        if (isForwarded || method is not { Api: ApiKind.Native } || failure.Trailers.Get(Trailer) is not null
            || failure.Trailers.GetValueBytes(Errors.Trailer) is not { } native)
            return failure;
        // Clients require the message of the details to equal that of the call.
        var status = Join(Number(1, (int)failure.StatusCode), Field(2, failure.Status.Detail),
            Field(3, Join(Field(1, InfoType), Field(2, InfoOf(Error.Parser.ParseFrom(native))))));
        return ErrorMetadata.SizeOf(failure.Status.Detail, native.Length + status.Length) > ErrorMetadata.ClientBytesMax
            ? failure : new RpcException(failure.Status, [.. failure.Trailers, new(Trailer, status.ToByteArray())]);
    }

    private static ByteString InfoOf(Error error) => Join(
        Field(1, error.Reason > ErrorReason.Other ? NameOf(error.Reason) : NameOf(error.Code)), Field(2, Domain),
        Entry("code", NameOf(error.Code)), Entry("outcomeUnknown", error.OutcomeUnknown ? "true" : "false"));

    private static string NameOf(Enum value) => JsonNamingPolicy.SnakeCaseUpper.ConvertName(value.ToString());

    private static ByteString Entry(string key, string value) => Field(3, Join(Field(1, key), Field(2, value)));

    private static ByteString Field(int number, string text) => Field(number, ByteString.CopyFromUtf8(text));

    private static ByteString Field(int number, ByteString bytes) =>
        Encode(number, WireFormat.WireType.LengthDelimited, output => output.WriteBytes(bytes));

    private static ByteString Number(int number, int value) =>
        Encode(number, WireFormat.WireType.Varint, output => output.WriteInt32(value));

    private static ByteString Encode(int number, WireFormat.WireType type, Action<CodedOutputStream> writeValue)
    {
        using var bytes = new MemoryStream();
        using (var output = new CodedOutputStream(bytes, bufferSize: 64, leaveOpen: true))
        {
            output.WriteTag(number, type);
            writeValue(output);
        }
        return UnsafeByteOperations.UnsafeWrap(bytes.ToArray());
    }

    private static ByteString Join(params ByteString[] fields) =>
        UnsafeByteOperations.UnsafeWrap(fields.SelectMany(field => field).ToArray());
}
