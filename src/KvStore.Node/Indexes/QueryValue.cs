using System.Text.Json;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Indexes;

/// <summary>A value of a field in a query.</summary>
/// <param name="Text">The value as JSON, or as a literal.</param>
/// <param name="IsLiteral">Whether the text lacks the quotes and escapes that a string has in JSON.</param>
internal readonly record struct QueryValue(string Text, bool IsLiteral)
{
    public static QueryValue Json(string json) => new(json, IsLiteral: false);

    public static QueryValue Literal(string text) => new(text, IsLiteral: true);

    public string ToJson(IndexFieldType type) =>
        IsLiteral && type is IndexFieldType.Text or IndexFieldType.Time or IndexFieldType.Uuid or IndexFieldType.Tenant
            ? $"\"{JsonEncodedText.Encode(Text)}\"" : Text;
}
