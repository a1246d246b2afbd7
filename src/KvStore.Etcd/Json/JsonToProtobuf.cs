using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Json;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using KvStore.Protocol.Wire;

namespace KvStore.Etcd.Json;

/// <summary>
/// Parses etcd's JSON into messages. It writes the protobuf wire format, guided by the message descriptors, and hands
/// that to the generated parser, so it needs no reflection over .NET types. It supports the field types that the etcd
/// API uses.
/// </summary>
internal static class JsonToProtobuf
{
    /// <summary>Field names may be the proto's or camelCase. Unknown fields and nulls are ignored.</summary>
    /// <exception cref="JsonException">A value does not fit its field. The message names the field.</exception>
    public static IMessage Parse(JsonElement json, MessageDescriptor type)
    {
        if (json.ValueKind != JsonValueKind.Object) throw new JsonException("expected a JSON object");
        try
        {
            return type.Parser.ParseFrom(Encode(json, type));
        }
        catch (InvalidOperationException e)
        {
            // JsonElement validates the encoding of a string only when the string is read.
            throw new JsonException("a string is not valid Unicode", e);
        }
    }

    private static ReadOnlySpan<byte> Encode(JsonElement json, MessageDescriptor type)
    {
        var wire = new ArrayBufferWriter<byte>();
        foreach (var property in json.EnumerateObject())
        {
            if (property.Value.ValueKind == JsonValueKind.Null || Find(type, property) is not { } field) continue;
            if (!field.IsRepeated) WriteField(wire, field, property.Value);
            else if (property.Value.ValueKind != JsonValueKind.Array) throw Mismatch(field, "an array");
            else foreach (var item in property.Value.EnumerateArray()) WriteField(wire, field, item);
        }
        return wire.WrittenSpan;
    }

    private static FieldDescriptor? Find(MessageDescriptor type, JsonProperty property) => type.Fields
        .InDeclarationOrder().FirstOrDefault(f => property.NameEquals(f.Name) || property.NameEquals(f.JsonName));

    private static void WriteField(ArrayBufferWriter<byte> wire, FieldDescriptor field, JsonElement value)
    {
        if (field.FieldType is FieldType.Message or FieldType.String or FieldType.Bytes)
        {
            var content = ContentOf(field, value);
            Varints.Write(wire, WireFormat.MakeTag(field.FieldNumber, WireFormat.WireType.LengthDelimited));
            Varints.Write(wire, (ulong)content.Length);
            wire.Write(content);
            return;
        }

        Varints.Write(wire, WireFormat.MakeTag(field.FieldNumber, WireFormat.WireType.Varint));
        Varints.Write(wire, NumberOf(field, value));
    }

    private static ReadOnlySpan<byte> ContentOf(FieldDescriptor field, JsonElement value) =>
        (field.FieldType, value.ValueKind) switch
        {
            (FieldType.Message, JsonValueKind.Object) => Encode(value, field.MessageType),
            (FieldType.Message, _) => throw Mismatch(field, "an object"),
            (FieldType.String, JsonValueKind.String) => Encoding.UTF8.GetBytes(value.GetString()!),
            (FieldType.Bytes, JsonValueKind.String) => BytesOf(field, value),
            _ => throw Mismatch(field, "a string"),
        };

    /// <summary>Accepts the standard and the URL-safe alphabet, with or without padding.</summary>
    private static ReadOnlySpan<byte> BytesOf(FieldDescriptor field, JsonElement value)
    {
        if (value.TryGetBytesFromBase64(out var bytes)) return bytes;
        var text = value.GetString()!.Replace('-', '+').Replace('_', '/');
        bytes = new byte[text.Length];
        return Convert.TryFromBase64String(text.PadRight((text.Length + 3) / 4 * 4, '='), bytes, out var length)
            ? bytes.AsSpan(0, length) : throw Mismatch(field, "base64");
    }

    private static ulong NumberOf(FieldDescriptor field, JsonElement value) => field.FieldType switch
    {
        FieldType.Bool => value.ValueKind switch
        {
            JsonValueKind.True => 1UL,
            JsonValueKind.False => 0UL,
            _ => throw Mismatch(field, "true or false"),
        },
        FieldType.Enum when value.ValueKind == JsonValueKind.String =>
            (ulong)(field.EnumType.FindValueByName(value.GetString()!)?.Number ?? throw Mismatch(field,
                $"one of {string.Join(", ", field.EnumType.Values.Select(known => known.Name))}")),
        FieldType.Enum or FieldType.Int32 => IntegerOf(field, value, int.MinValue, int.MaxValue),
        FieldType.Int64 => IntegerOf(field, value, long.MinValue, long.MaxValue),
        FieldType.UInt32 => IntegerOf(field, value, 0, uint.MaxValue),
        FieldType.UInt64 => IntegerOf(field, value, 0, ulong.MaxValue),
        _ => throw new NotSupportedException($"{field.FullName} has the unsupported type {field.FieldType}."),
    };

    /// <summary>Accepts numbers and strings, also with a zero fraction or an exponent, such as 30.0 or 1e3.</summary>
    private static ulong IntegerOf(FieldDescriptor field, JsonElement value, Int128 min, Int128 max)
    {
        const NumberStyles Styles =
            NumberStyles.AllowLeadingSign | NumberStyles.AllowDecimalPoint | NumberStyles.AllowExponent;
        var text = value.ValueKind == JsonValueKind.String ? value.GetString() : value.GetRawText();
        return Int128.TryParse(text, Styles, CultureInfo.InvariantCulture, out var number)
            && number >= min && number <= max
            ? unchecked((ulong)number)
            : throw Mismatch(field, string.Create(CultureInfo.InvariantCulture, $"an integer from {min} to {max}"));
    }

    private static JsonException Mismatch(FieldDescriptor field, string expected) =>
        new($"invalid value for '{field.Name}': expected {expected}");
}
