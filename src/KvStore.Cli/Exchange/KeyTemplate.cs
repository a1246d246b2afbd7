using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;

namespace KvStore.Cli.Exchange;

/// <summary>
/// A text such as <c>users/{id}</c>, which gives each record its key. A doubled brace stands for itself. A field
/// with a type, as in <c>users/{id:integer}</c>, becomes an element of a tuple key.
/// </summary>
internal sealed partial class KeyTemplate
{
    private const int NamesShownMax = 20;

    private readonly List<Piece> _parts = [];

    /// <exception cref="CommandException">The template is malformed, or names no field.</exception>
    public KeyTemplate(string text)
    {
        foreach (Match match in Part().Matches(text))
        {
            _parts.Add(match.Value switch
            {
                "{" or "}" => throw Invalid($"has a '{match.Value}' that does not enclose the name of a field"),
                "{{" or "}}" => new Piece(match.Value[..1], IsField: false),
                ['{', .. var name, '}'] => FieldPiece(name),
                var literal => new Piece(literal, IsField: false),
            });
        }
        Fields = [.. _parts.Where(part => part.IsField).Select(part => part.Text)];
        if (Fields.Count == 0) throw Invalid("names no field, so all records would have the same key");
        if (!IsPlainOrTuple())
            throw new CommandException(ExitCode.Usage, $"--key '{text}' is not a tuple key. Its fields with a type "
                + "must come last, after a slash and with nothing between them, as in "
                + "'orders/{user:text}{id:integer}'");

        CommandException Invalid(string cause) =>
            new(ExitCode.Usage, $"--key '{text}' {cause}. Expected a template such as 'users/{{id}}'");
    }

    /// <summary>The names in braces.</summary>
    public IReadOnlyList<string> Fields { get; }

    /// <summary>Formats the names of fields or columns for a message.</summary>
    public static string List(IReadOnlyCollection<string> names) =>
        string.Join(", ", names.Take(NamesShownMax).Select(name => $"'{Excerpt.Of(name)}'"))
        + (names.Count > NamesShownMax ? ", …" : "");

    /// <summary>Returns the entry that stores a record.</summary>
    /// <param name="record">The JSON of the record, which becomes the value.</param>
    /// <exception cref="FormatException">A field is missing, or cannot be part of a key.</exception>
    public EntryLine EntryOf(byte[] record, long line)
    {
        using var json = JsonDocument.Parse(record);
        if (json.RootElement.ValueKind != JsonValueKind.Object) throw new FormatException("expected a JSON object");
        var key = new StringBuilder();
        foreach (var part in _parts) key.Append(part.IsField ? ValueOf(json.RootElement, part) : part.Text);
        return new EntryLine(line, null, key.ToString(), record, null, 0);
    }

    private static Piece FieldPiece(string name) =>
        name.LastIndexOf(':') is > 0 and var colon && TupleElements.IsType(name[(colon + 1)..])
            ? new Piece(name[..colon], IsField: true, Type: name[(colon + 1)..]) : new Piece(name, IsField: true);

    private bool IsPlainOrTuple()
    {
        var first = _parts.FindIndex(part => part.Type is not null);
        if (first < 0) return true;

        var followsName = first == 0 || _parts[first - 1] is { IsField: false, Text: [.., '/'] };
        return followsName && _parts.Skip(first).All(part => part.Type is not null);
    }

    private static string ValueOf(JsonElement record, Piece field)
    {
        var text = TextOf(record, field.Text);
        if (field.Type is null) return text;

        return TupleElements.Encode(text, field.Type) ?? throw new FormatException(
            $"the field '{field.Text}' is '{Excerpt.Of(text)}', which does not have the type {field.Type} of --key");
    }

    private static string TextOf(JsonElement record, string name) => Find(record, name) switch
    {
        null => throw new FormatException($"the record has no field '{name}' for --key; it has "
            + (record.GetPropertyCount() == 0 ? "no fields"
                : List([.. record.EnumerateObject().Select(field => field.Name)]))),
        { ValueKind: JsonValueKind.String } text when text.GetString() is { Length: > 0 } value => value,
        { ValueKind: JsonValueKind.Number or JsonValueKind.True or JsonValueKind.False } value => value.GetRawText(),
        { ValueKind: JsonValueKind.String or JsonValueKind.Null } =>
            throw new FormatException($"the record has no key, because its field '{name}' is empty or null"),
        { } other => throw new FormatException(
            $"the field '{name}' cannot be part of a key, because it is {Excerpt.Of(other.GetRawText())}. "
            + (other.GetRawText().StartsWith("{\"$", StringComparison.Ordinal)
                ? "For an export of MongoDB, specify --extended-json"
                : $"To name a field of an object, write {{{name}.FIELD}}")),
    };

    private static JsonElement? Find(JsonElement record, string name) =>
        Find(record, name, FieldOf) ?? Find(record, name, FieldInAnyCaseOf);

    /// <summary>A dot leads into a nested object, unless a field has the whole name.</summary>
    private static JsonElement? Find(JsonElement json, string name, Func<JsonElement, string, JsonElement?> fieldOf)
    {
        if (json.ValueKind != JsonValueKind.Object) return null;
        if (fieldOf(json, name) is { } field) return field;
        return name.Split('.', 2) is [var outer, var rest] && fieldOf(json, outer) is { } inner
            ? Find(inner, rest, fieldOf) : null;
    }

    private static JsonElement? FieldOf(JsonElement json, string name) =>
        json.TryGetProperty(name, out var field) ? field : null;

    private static JsonElement? FieldInAnyCaseOf(JsonElement json, string name) =>
        FieldNames.Match(name, json.EnumerateObject().Select(field => field.Name)) is { } match
            ? json.GetProperty(match) : null;

    [GeneratedRegex(@"\{\{|\}\}|\{[^{}]+\}|[^{}]+|[{}]")]
    private static partial Regex Part();

    /// <param name="Text">Literal text, or the name of a field.</param>
    /// <param name="Type">The type of an element of a tuple key, or null for plain text.</param>
    private readonly record struct Piece(string Text, bool IsField, string? Type = null);
}
