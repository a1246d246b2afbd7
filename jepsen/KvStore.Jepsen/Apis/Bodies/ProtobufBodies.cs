using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;
using Grpc.Net.Client;
using static Google.Protobuf.WireFormat;

namespace KvStore.Jepsen.Apis.Bodies;

/// <summary>The protobuf messages that are the most expensive to parse.</summary>
internal static class ProtobufBodies
{
    /// <summary>A field number that no message has, and a depth that protobuf permits.</summary>
    private const int UnknownField = 2000, PermittedDepth = 90;
    private const int LengthPrefixBytesMax = 16;
    private static readonly Marshaller<byte[]> Raw = Marshallers.Create<byte[]>(bytes => bytes, bytes => bytes);

    /// <summary>Returns each method whose request has a repeated field.</summary>
    public static IEnumerable<BodyRoute> RoutesOf(GrpcChannel channel, int valueBytesMax,
        params ServiceDescriptor[] services) =>
        from method in services.SelectMany(service => service.Methods)
        let fields = method.InputType.Fields.InFieldNumberOrder().Where(field => field.IsRepeated).ToList()
        where fields.Count > 0
        select new BodyRoute(method.FullName, Math.Max(4 << 20, 2 * valueBytesMax + (1 << 20)),
            [.. fields.Select(field => field.Name)], name => ShapesOf(method.InputType.FindFieldByName(name)),
            body => SendAsync(channel, method, body));

    public static IEnumerable<BodyShape> ShapesOf(FieldDescriptor field)
    {
        byte[] empty = [.. Tag(field.FieldNumber, field.IsPacked ? WireType.Varint : WireType.LengthDelimited), 0];
        byte[] nested =
        [
            .. Enumerable.Repeat(Tag(UnknownField, WireType.StartGroup), PermittedDepth).SelectMany(tag => tag),
            .. Enumerable.Repeat(Tag(UnknownField, WireType.EndGroup), PermittedDepth).SelectMany(tag => tag),
        ];
        return
        [
            new("many empty items", bytes => BodyShape.Repeat(bytes, [], empty, [])),
            new("many nested unknown fields", bytes => BodyShape.Repeat(bytes, [], nested, [])),
            new("a long unknown field", bytes => Encode(wire =>
            {
                wire.WriteTag(UnknownField, WireType.LengthDelimited);
                wire.WriteBytes(UnsafeByteOperations.UnsafeWrap(new byte[bytes - LengthPrefixBytesMax]));
            })),
        ];
    }

    private static byte[] Tag(int field, WireType type) => Encode(wire => wire.WriteTag(field, type));

    private static byte[] Encode(Action<CodedOutputStream> write)
    {
        using var bytes = new MemoryStream();
        using (var wire = new CodedOutputStream(bytes, leaveOpen: true)) write(wire);
        return bytes.ToArray();
    }

    /// <summary>Waits for the first response. On the wire, every kind of method is a pair of streams.</summary>
    private static async Task SendAsync(GrpcChannel channel, MethodDescriptor method, byte[] body)
    {
        using var call = channel.CreateCallInvoker().AsyncServerStreamingCall(
            new Method<byte[], byte[]>(MethodType.ServerStreaming, method.Service.FullName, method.Name, Raw, Raw),
            null, default, body);
        await call.ResponseStream.MoveNext();
    }
}
