using System.Buffers;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using KvStore.Server.EtcdGateway;
using KvStore.Server.Session;

namespace KvStore.Server.Grpc;

/// <summary>
/// Estimates the objects into which a protobuf request will be parsed, without creating them. A field of two bytes can
/// become an object of a hundred, so the length of a request does not bound its memory.
/// </summary>
internal static class ParsedSize
{
    /// <summary>The worst case is an unknown field of one byte.</summary>
    public const int BytesPerWireByteMax = UnknownFieldBytes;

    /// <summary>The sizes include an object's header and its slot in a list that grows by doubling.</summary>
    private const int MessageBytes = 48, FieldBytes = 8, StringBytes = 72, ItemBytes = 16, UnknownFieldBytes = 256;

    /// <summary>The parser refuses deeper messages.</summary>
    private const int DepthMax = 100;

    /// <summary>The request type of each method, except for sessions, whose requests stay serialized.</summary>
    private static Dictionary<string, MessageDescriptor> Requests => field ??= Grpc.Reflection.Served
        .SelectMany(file => file.Services).SelectMany(service => service.Methods)
        .Select(method => KeyValuePair.Create($"/{method.Service.FullName}/{method.Name}", method.InputType))
        .Concat(GatewayMethods.Descriptors.Inputs).Where(method => method.Key != RawMessages.Session.FullName)
        .ToDictionary();

    /// <summary>Returns the bytes that a request needs in addition to one copy of its content.</summary>
    /// <param name="method">The full name of the gRPC method.</param>
    public static long Of(string method, ReadOnlySequence<byte> request)
    {
        var wire = new SequenceReader<byte>(request);
        return Requests.TryGetValue(method, out var type) ? Of(type, ref wire, request.Length, depth: 0) : 0;
    }

    /// <summary>The estimate for a malformed message covers at least the part that the parser reads.</summary>
    private static long Of(MessageDescriptor type, ref SequenceReader<byte> wire, long end, int depth)
    {
        long bytes = MessageBytes + FieldBytes * type.Fields.InDeclarationOrder().Count;
        while (wire.Consumed < end && depth <= DepthMax)
        {
            var tag = (uint)ReadVarint(ref wire);
            var (known, wireType) =
                (type.FindFieldByNumber(WireFormat.GetTagFieldNumber(tag)), WireFormat.GetTagWireType(tag));
            var length = wireType switch
            {
                WireFormat.WireType.LengthDelimited => (uint)ReadVarint(ref wire),
                WireFormat.WireType.Fixed32 => 4U,
                WireFormat.WireType.Fixed64 => 8U,
                _ => 0U,
            };
            if (wireType == WireFormat.WireType.Varint) ReadVarint(ref wire);
            var next = wire.Consumed + Math.Min(length, wire.Remaining);
            bytes += (known, wireType) switch
            {
                ({ FieldType: FieldType.Message }, WireFormat.WireType.LengthDelimited) =>
                    Of(known.MessageType, ref wire, next, depth + 1),
                ({ FieldType: FieldType.Bytes or FieldType.String }, WireFormat.WireType.LengthDelimited) =>
                    StringBytes,
                ({ IsRepeated: true }, WireFormat.WireType.LengthDelimited) => (next - wire.Consumed) * ItemBytes,
                (not null, _) when wireType == WireTypeOf(known.FieldType) => ItemBytes,
                // The parser also stores a known field as an unknown one if it has the wrong wire type.
                _ => UnknownFieldBytes,
            };
            wire.Advance(Math.Max(0, next - wire.Consumed));
        }
        return bytes;
    }

    private static WireFormat.WireType WireTypeOf(FieldType type) => type switch
    {
        FieldType.Message or FieldType.Bytes or FieldType.String => WireFormat.WireType.LengthDelimited,
        FieldType.Fixed32 or FieldType.SFixed32 or FieldType.Float => WireFormat.WireType.Fixed32,
        FieldType.Fixed64 or FieldType.SFixed64 or FieldType.Double => WireFormat.WireType.Fixed64,
        _ => WireFormat.WireType.Varint,
    };

    private static ulong ReadVarint(ref SequenceReader<byte> wire)
    {
        var value = 0UL;
        for (var shift = 0; shift < 64 && wire.TryRead(out var part); shift += 7)
        {
            value |= (ulong)(part & 0x7F) << shift;
            if (part < 0x80) break;
        }
        return value;
    }
}
