using System.Buffers;
using System.Buffers.Text;
using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using KvStore.Protocol.Wire;

namespace KvStore.Etcd.Json;

/// <summary>
/// Parses etcd's JSON into messages. It writes the protobuf wire format, guided by the message descriptors, and hands
/// that to the generated parser, so it needs no reflection over .NET types. It supports the field types that the etcd
/// API uses. It reads the tokens in one pass and writes into one buffer, so no shape of JSON multiplies the memory.
/// </summary>
internal sealed class JsonToProtobuf
{
    /// <summary>A length is written after its content, as a varint that is padded to this size.</summary>
    private const int LengthBytes = 4;
    private const int WordBytesMax = 256, PaddingBytesMax = 3;

    private readonly ArrayBufferWriter<byte> _wire;
    private readonly Action _countObject;

    private JsonToProtobuf(int capacity, Action countObject) => (_wire, _countObject) = (new(capacity), countObject);

    /// <summary>Field names may be the proto's or camelCase. Unknown fields and nulls are ignored.</summary>
    /// <param name="json">One JSON value.</param>
    /// <param name="options">The options of the reader.</param>
    /// <param name="type">The type of the message.</param>
    /// <param name="countObject">Is called for each item of a list and each nested message, before any of them is
    /// created. It may throw to refuse the message.</param>
    /// <exception cref="JsonException">A value does not fit its field. The message names the field.</exception>
    public static IMessage Parse(ReadOnlySpan<byte> json, JsonReaderOptions options, MessageDescriptor type,
        Action countObject)
    {
        var reader = new Utf8JsonReader(json, options);
        if (!reader.Read() || reader.TokenType != JsonTokenType.StartObject)
            throw new JsonException("expected a JSON object");
        var encoder = new JsonToProtobuf(json.Length + WordBytesMax, countObject);
        try
        {
            encoder.WriteMessage(ref reader, type);
        }
        catch (InvalidOperationException e)
        {
            // The reader validates the encoding of a string only when the string is read.
            throw new JsonException("a string is not valid Unicode", e);
        }
        return type.Parser.ParseFrom(encoder._wire.WrittenSpan);
    }

    private void WriteMessage(ref Utf8JsonReader json, MessageDescriptor type)
    {
        while (json.Read() && json.TokenType == JsonTokenType.PropertyName)
        {
            var field = Find(type, ref json);
            json.Read();
            if (field is null || json.TokenType == JsonTokenType.Null) json.Skip();
            else if (!field.IsRepeated) WriteField(ref json, field);
            else if (json.TokenType != JsonTokenType.StartArray) throw Mismatch(field, "an array");
            else while (json.Read() && json.TokenType != JsonTokenType.EndArray) WriteField(ref json, field);
        }
    }

    private static FieldDescriptor? Find(MessageDescriptor type, ref Utf8JsonReader json)
    {
        foreach (var field in type.Fields.InDeclarationOrder())
            if (json.ValueTextEquals(field.Name) || json.ValueTextEquals(field.JsonName)) return field;
        return null;
    }

    private void WriteField(ref Utf8JsonReader json, FieldDescriptor field)
    {
        if (field.IsRepeated || field.FieldType == FieldType.Message) _countObject();
        if (field.FieldType is not (FieldType.Message or FieldType.String or FieldType.Bytes))
        {
            Varints.Write(_wire, WireFormat.MakeTag(field.FieldNumber, WireFormat.WireType.Varint));
            Varints.Write(_wire, NumberOf(ref json, field));
            return;
        }

        Varints.Write(_wire, WireFormat.MakeTag(field.FieldNumber, WireFormat.WireType.LengthDelimited));
        _wire.GetSpan(LengthBytes);
        _wire.Advance(LengthBytes);
        var start = _wire.WrittenCount;
        if (field.FieldType != FieldType.Message) WriteString(ref json, field);
        else if (json.TokenType == JsonTokenType.StartObject) WriteMessage(ref json, field.MessageType);
        else throw Mismatch(field, "an object");
        var prefix = MemoryMarshal.AsMemory(_wire.WrittenMemory).Span[(start - LengthBytes)..start];
        for (int i = 0, length = _wire.WrittenCount - start; i < LengthBytes; i++, length >>= 7)
            prefix[i] = (byte)((length & 0x7F) | (i < LengthBytes - 1 ? 0x80 : 0));
    }

    private void WriteString(ref Utf8JsonReader json, FieldDescriptor field)
    {
        if (json.TokenType != JsonTokenType.String) throw Mismatch(field, "a string");
        var buffer = _wire.GetSpan(json.ValueSpan.Length + PaddingBytesMax);
        var length = json.CopyString(buffer);
        if (field.FieldType == FieldType.Bytes) length = DecodeBase64(buffer, length) ?? throw Mismatch(field, "base64");
        _wire.Advance(length);
    }

    /// <summary>Decodes in place. Accepts the standard and the URL-safe alphabet, with or without padding.</summary>
    private static int? DecodeBase64(Span<byte> buffer, int length)
    {
        var digits = 0;
        foreach (var digit in buffer[..length])
            if (digit is not ((byte)' ' or (byte)'\t' or (byte)'\r' or (byte)'\n'))
                buffer[digits++] = digit switch { (byte)'-' => (byte)'+', (byte)'_' => (byte)'/', _ => digit };
        // etcd ignores the unused bits of the last digit, which .NET refuses before padding. Zeros replace the padding.
        var text = buffer[..((digits + 3) / 4 * 4)];
        var padding = text.Length - text[..digits].TrimEnd((byte)'=').Length;
        text[^padding..].Fill((byte)'A');
        return padding <= 2 && Base64.DecodeFromUtf8InPlace(text, out var bytes) == OperationStatus.Done
            ? bytes - padding : null;
    }

    private static ulong NumberOf(ref Utf8JsonReader json, FieldDescriptor field)
    {
        var text = json.ValueSpan.Length > WordBytesMax ? "" : json.TokenType == JsonTokenType.String
            ? json.GetString()! : Encoding.UTF8.GetString(json.ValueSpan);
        return field.FieldType switch
        {
            FieldType.Bool => json.TokenType switch
            {
                JsonTokenType.True => 1UL,
                JsonTokenType.False => 0UL,
                _ => throw Mismatch(field, "true or false"),
            },
            FieldType.Enum when json.TokenType == JsonTokenType.String =>
                (ulong)(field.EnumType.FindValueByName(text)?.Number ?? throw Mismatch(field,
                    $"one of {string.Join(", ", field.EnumType.Values.Select(known => known.Name))}")),
            FieldType.Enum or FieldType.Int32 => IntegerOf(field, text, int.MinValue, int.MaxValue),
            FieldType.Int64 => IntegerOf(field, text, long.MinValue, long.MaxValue),
            FieldType.UInt32 => IntegerOf(field, text, 0, uint.MaxValue),
            FieldType.UInt64 => IntegerOf(field, text, 0, ulong.MaxValue),
            _ => throw new NotSupportedException($"{field.FullName} has the unsupported type {field.FieldType}."),
        };
    }

    /// <summary>Accepts numbers and strings, also with a zero fraction or an exponent, such as 30.0 or 1e3.</summary>
    private static ulong IntegerOf(FieldDescriptor field, string text, Int128 min, Int128 max)
    {
        const NumberStyles Styles =
            NumberStyles.AllowLeadingSign | NumberStyles.AllowDecimalPoint | NumberStyles.AllowExponent;
        return Int128.TryParse(text, Styles, CultureInfo.InvariantCulture, out var number)
            && number >= min && number <= max
            ? unchecked((ulong)number)
            : throw Mismatch(field, string.Create(CultureInfo.InvariantCulture, $"an integer from {min} to {max}"));
    }

    private static JsonException Mismatch(FieldDescriptor field, string expected) =>
        new($"invalid value for '{field.Name}': expected {expected}");
}
