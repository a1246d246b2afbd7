using System.Collections;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using KvStore.Server.Tests.Http;

namespace KvStore.Server.Tests.Access.Disclosure;

/// <summary>Generates requests from the protobuf descriptors and from the schemas of the OpenAPI document.</summary>
internal static class GeneratedMessages
{
    private const int DepthMax = 6;

    public static IMessage Of(MessageDescriptor type, RequestValues values, int depth = 0)
    {
        var message = type.Parser.ParseFrom(ByteString.Empty);
        if (depth == DepthMax) return message;

        var alternatives = type.Oneofs.Where(oneof => !oneof.IsSynthetic)
            .Select(oneof => values.Pick(oneof.Fields.ToArray()));
        var others = type.Fields.InDeclarationOrder()
            .Where(field => field is { RealContainingOneof: null, IsMap: false })
            .Where(field => values.Includes(field.Name) || (type.Name, field.Name) is ("Batch", "route"));
        foreach (var field in alternatives.Concat(others))
        {
            var value = ValueOf(field, values, depth);
            if (field.IsRepeated) ((IList)field.Accessor.GetValue(message)).Add(value);
            else field.Accessor.SetValue(message, value);
        }
        return message;
    }

    public static JsonNode Of(JsonNode schema, string name, RequestValues values, int depth = 0)
    {
        schema = OpenApi.Resolve(schema);
        if (schema["enum"] is JsonArray choices) return values.Pick(choices.OfType<JsonNode>().ToArray()).DeepClone();

        return (string?)schema["type"] switch
        {
            "string" => JsonValue.Create(values.Text(name)),
            "integer" or "number" => JsonValue.Create(values.Number(name)),
            "boolean" => JsonValue.Create(values.Pick(true, false)),
            "array" => new JsonArray(Of(schema["items"]!, name, values, depth)),
            _ => ObjectOf(schema, values, depth),
        };
    }

    private static JsonObject ObjectOf(JsonNode schema, RequestValues values, int depth)
    {
        var members = new JsonObject();
        if (depth == DepthMax) return members;

        var required = schema["required"]?.AsArray().Select(name => (string?)name).ToList() ?? [];
        foreach (var (name, member) in schema["properties"]?.AsObject() ?? [])
            if (required.Contains(name) || values.Includes(name)) members[name] = Of(member!, name, values, depth + 1);
        return members;
    }

    private static object ValueOf(FieldDescriptor field, RequestValues values, int depth) => field.FieldType switch
    {
        FieldType.Message => Of(field.MessageType, values, depth + 1),
        FieldType.String => values.Text(field.Name),
        FieldType.Bytes => ByteString.CopyFromUtf8(values.Text(field.Name)),
        FieldType.Bool => true,
        FieldType.Enum => Enum.ToObject(field.EnumType.ClrType, values.Pick(field.EnumType.Values.ToArray()).Number),
        FieldType.UInt64 or FieldType.Fixed64 => values.Number(field.Name),
        FieldType.Int64 or FieldType.SInt64 or FieldType.SFixed64 => (long)values.Number(field.Name),
        FieldType.UInt32 or FieldType.Fixed32 => (uint)values.Number(field.Name),
        FieldType.Int32 or FieldType.SInt32 or FieldType.SFixed32 => (int)values.Number(field.Name),
        FieldType.Double => (double)values.Number(field.Name),
        _ => throw new NotSupportedException($"{field.FullName} has no generator."),
    };
}
