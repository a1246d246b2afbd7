using System.Buffers;
using System.Collections;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using System.Text.Unicode;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using KvStore.Etcd.Json;
using KvStore.Etcd.V3;

namespace KvStore.Fuzzing.Targets;

/// <summary>
/// The JSON of the etcd gateway. The first line of an input is the number of a request type, and the rest is the
/// request. The JSON parser of Google.Protobuf is the reference.
/// </summary>
internal sealed partial class GatewayTarget : FuzzTarget
{
    private static readonly MessageDescriptor[] Types =
    [
        .. new[]
        {
            KV.Descriptor, Watch.Descriptor, Lease.Descriptor, Cluster.Descriptor, Maintenance.Descriptor,
            Auth.Descriptor, Etcd.V3.Locking.Lock.Descriptor, Etcd.V3.Locking.Election.Descriptor,
        }.SelectMany(service => service.Methods).Select(method => method.InputType).Distinct(),
    ];

    private static readonly JsonParser Lenient = new(JsonParser.Settings.Default.WithIgnoreUnknownFields(true));

    public override IEnumerable<byte[]> Seeds =>
        Types.Select((type, number) => Bytes($"{number}\n{JsonFormatter.Default.Format(Filled(type, depth: 3))}"));

    public override string[] Words => ["\"request_txn\"", "\"range_end\"", "\"YQ\"", "\"-_8=\"", "\"1e2\"", "=", "\\n"];

    public override bool Run(byte[] input)
    {
        var (first, json) = SplitLine(input);
        var type = uint.TryParse(first, out var number) ? Types[number % Types.Length] : TxnRequest.Descriptor;
        var message = Parse(json, type);
        if (message is not null) Assert.Equal(message, Parse(Format(message), type));

        // The reference replaces a repeated member instead of merging it, and reads unquoted numbers as doubles.
        var text = Encoding.UTF8.GetString(json);
        if (Utf8.IsValid(json) && !Inexact().IsMatch(text) && HasUniqueNames(json))
        {
            var expected = Unless<IOException, IMessage>(
                () => (message is null ? JsonParser.Default : Lenient).Parse(text, type));
            if (expected is not null) Assert.Equal(expected, message);
        }
        return message is not null;
    }

    private static IMessage? Parse(byte[] json, MessageDescriptor type) => Unless<JsonException, IMessage?>(
        () => Unless<InvalidProtocolBufferException, IMessage>(() =>
            JsonToProtobuf.Parse(json, default, type, () => { })));

    private static byte[] Format(IMessage message)
    {
        var bytes = new ArrayBufferWriter<byte>();
        using (var writer = new Utf8JsonWriter(bytes)) ProtobufToJson.Write(writer, message);
        return bytes.WrittenSpan.ToArray();
    }

    /// <summary>Whether the text is a JSON object in which no object has a name twice, in either spelling.</summary>
    private static bool HasUniqueNames(byte[] json) =>
        Unless<JsonException, object?>(() => Unless<InvalidOperationException, object>(() => JsonElement.Parse(
            Encoding.UTF8.GetString(json).Replace("_", "").ToLowerInvariant(),
            new JsonDocumentOptions { AllowDuplicateProperties = false })))
            is JsonElement { ValueKind: JsonValueKind.Object };

    /// <summary>Returns a message in which every field is set. Each oneof has a different member per depth.</summary>
    private static IMessage Filled(MessageDescriptor type, int depth)
    {
        var message = type.Parser.ParseFrom(ByteString.Empty);
        foreach (var field in type.Fields.InDeclarationOrder())
        {
            if (field.RealContainingOneof is { Fields: var members } && field != members[depth % members.Count])
                continue;
            if (field.FieldType == FieldType.Message && depth == 0) continue;
            var value = field.FieldType switch
            {
                FieldType.Message => Filled(field.MessageType, depth - 1),
                FieldType.Bytes => ByteString.CopyFromUtf8("key?"),
                FieldType.String => "né",
                FieldType.Bool => true,
                FieldType.Enum => Enum.ToObject(field.EnumType.ClrType, 1),
                FieldType.Int64 => -7L,
                FieldType.UInt64 => 7UL,
                FieldType.UInt32 => 7U,
                _ => (object)7,
            };
            if (field.IsRepeated) ((IList)field.Accessor.GetValue(message)).Add(value);
            else field.Accessor.SetValue(message, value);
        }
        return message;
    }

    [GeneratedRegex(@"[:,\[]\s*-?([0-9.]{16}|[0-9.]{7}[eE]|[0-9.]+[eE][-+]?[0-9]{2})")]
    private static partial Regex Inexact();
}
