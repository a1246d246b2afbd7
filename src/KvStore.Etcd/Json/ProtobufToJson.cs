using System.Buffers;
using System.Globalization;
using System.Text.Json;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using KvStore.Etcd.V3;
using KvStore.Protocol.Wire;

namespace KvStore.Etcd.Json;

/// <summary>
/// Writes messages as etcd's JSON: the proto's field names, bytes in base64, 64-bit numbers as strings, enums by name,
/// and no fields with default values. It reads the message's wire format, guided by the descriptors, so it needs no
/// reflection over .NET types. It supports the field types that the etcd API uses.
/// </summary>
internal static class ProtobufToJson
{
    public static void Write(Utf8JsonWriter json, IMessage message) =>
        WriteObject(json, Serialize(message), message.Descriptor);

    private static ReadOnlySpan<byte> Serialize(IMessage message)
    {
        if (message is not RangeResponse { IsPacked: true } list) return message.ToByteArray();
        var wire = new ArrayBufferWriter<byte>(message.CalculateSize());
        list.WritePacked(wire);
        return wire.WrittenSpan;
    }

    /// <summary>
    /// Writes one message as a JSON object. It relies on the generated serializer, which writes the items of a repeated
    /// field consecutively and omits default values.
    /// </summary>
    private static void WriteObject(Utf8JsonWriter json, ReadOnlySpan<byte> wire, MessageDescriptor type)
    {
        json.WriteStartObject();
        FieldDescriptor? current = null;
        while (!wire.IsEmpty)
        {
            var tag = (uint)Varints.Read(ref wire);
            var field = type.FindFieldByNumber(WireFormat.GetTagFieldNumber(tag));
            if (field != current)
            {
                if (current is { IsRepeated: true }) json.WriteEndArray();
                json.WritePropertyName(field.Name);
                if (field.IsRepeated) json.WriteStartArray();
                current = field;
            }

            var number = Varints.Read(ref wire);
            if (WireFormat.GetTagWireType(tag) == WireFormat.WireType.Varint)
            {
                WriteNumber(json, field, number);
                continue;
            }

            WriteContent(json, field, wire[..(int)number]);
            wire = wire[(int)number..];
        }
        if (current is { IsRepeated: true }) json.WriteEndArray();
        json.WriteEndObject();
    }

    private static void WriteContent(Utf8JsonWriter json, FieldDescriptor field, ReadOnlySpan<byte> content)
    {
        switch (field.FieldType)
        {
            case FieldType.Message:
                WriteObject(json, content, field.MessageType);
                break;
            case FieldType.String:
                json.WriteStringValue(content);
                break;
            case FieldType.Bytes:
                json.WriteBase64StringValue(content);
                break;
            default:
                // A packed sequence of numbers.
                while (!content.IsEmpty) WriteNumber(json, field, Varints.Read(ref content));
                break;
        }
    }

    private static void WriteNumber(Utf8JsonWriter json, FieldDescriptor field, ulong number)
    {
        var signed = unchecked((long)number);
        switch (field.FieldType)
        {
            case FieldType.Bool:
                json.WriteBooleanValue(number != 0);
                break;
            case FieldType.Enum when field.EnumType.FindValueByNumber((int)signed) is { } known:
                json.WriteStringValue(known.Name);
                break;
            case FieldType.Enum or FieldType.Int32 or FieldType.UInt32:
                json.WriteNumberValue(signed);
                break;
            case FieldType.Int64:
                json.WriteStringValue(signed.ToString(CultureInfo.InvariantCulture));
                break;
            case FieldType.UInt64:
                json.WriteStringValue(number.ToString(CultureInfo.InvariantCulture));
                break;
            default:
                throw new NotSupportedException($"{field.FullName} has the unsupported type {field.FieldType}.");
        }
    }
}
