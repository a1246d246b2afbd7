using System.Globalization;
using System.Runtime.InteropServices;
using System.Text.Json;
using Google.Protobuf;

namespace KvStore.Server.Http.Json;

/// <summary>
/// Reads one JSON object of a request. A member that is null counts as absent. A member that the reader does not ask
/// for is refused, because a misspelled condition must not be ignored. All methods throw
/// <see cref="ProblemException"/> with the path of the offending member.
/// </summary>
internal sealed class JsonInput
{
    public const int DepthMax = 128;

    private readonly JsonElement _object;
    private readonly string _path;
    private readonly List<string> _known = [];

    private JsonInput(JsonElement element, string path) => (_object, _path) = (element, path);

    /// <summary>Parses a body. An empty body is an empty object.</summary>
    public static T Parse<T>(ReadOnlyMemory<byte> body, Func<JsonInput, T> read)
    {
        try
        {
            using var document = JsonDocument.Parse(body.IsEmpty ? "{}"u8.ToArray() : body,
                new JsonDocumentOptions { MaxDepth = DepthMax, AllowDuplicateProperties = false });
            return Read(document.RootElement, "$", read);
        }
        // The document throws InvalidOperationException for a string that is not valid Unicode.
        catch (Exception e) when (e is JsonException or InvalidOperationException)
        {
            throw ProblemException.Invalid($"the request is not valid JSON: {e.Message}");
        }
    }

    public ProblemException Invalid(string reason) => ProblemException.Invalid($"{_path}: {reason}");

    public ProblemException Missing(string name) => Invalid($"the member \"{name}\" is required");

    public string? Text(string name) => Member(name) is not { } member ? null
        : member.ValueKind == JsonValueKind.String ? member.GetString() : throw Expected(name, "a string");

    /// <summary>Reads the text in the member NAME, or the bytes in the member NAMEBase64.</summary>
    public ByteString? Bytes(string name) => (Text(name), Member($"{name}Base64")) switch
    {
        (null, null) => null,
        ({ } text, null) => ByteString.CopyFromUtf8(text),
        (null, { ValueKind: JsonValueKind.String } encoded) when encoded.TryGetBytesFromBase64(out var bytes) =>
            UnsafeByteOperations.UnsafeWrap(bytes),
        _ => throw Expected($"{name}Base64", $"a string in base64, and no member \"{name}\""),
    };

    /// <summary>Returns the JSON of a member exactly as it was sent.</summary>
    public ByteString? Raw(string name) =>
        Member(name) is { } member ? ByteString.CopyFrom(JsonMarshal.GetRawUtf8Value(member)) : null;

    public bool? Flag(string name) => Member(name) is not { } member ? null
        : member.ValueKind is JsonValueKind.True or JsonValueKind.False ? member.GetBoolean()
        : throw Expected(name, "true or false");

    /// <summary>Reads an unsigned integer from a number or a string.</summary>
    public ulong? Number(string name, ulong max = long.MaxValue, ulong min = 0) =>
        Digits(name) is { } digits ? RequestTarget.ParseNumber(digits, $"{_path}.{name}", max, min) : null;

    /// <summary>Reads a signed integer from a number or a string.</summary>
    public long? Integer(string name) => Digits(name) is not { } digits ? null
        : long.TryParse(digits, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number) ? number
        : throw Expected(name, "a signed 64-bit integer");

    public TimeSpan? Milliseconds(string name, ulong max, ulong min = 0) =>
        Number(name, max, min) is { } number ? TimeSpan.FromMilliseconds((long)number) : null;

    public ulong? Lease(string name) => Text(name) is { } id ? RequestTarget.ParseLease(id, $"{_path}.{name}") : null;

    public T? Object<T>(string name, Func<JsonInput, T> read) where T : class =>
        Member(name) is { } member ? Read(member, $"{_path}.{name}", read) : null;

    public List<T> Objects<T>(string name, Func<JsonInput, T> read) => Member(name) switch
    {
        null => [],
        { ValueKind: JsonValueKind.Array } array =>
            [.. array.EnumerateArray().Select((item, i) => Read(item, $"{_path}.{name}[{i}]", read))],
        _ => throw Expected(name, "an array"),
    };

    private static T Read<T>(JsonElement element, string path, Func<JsonInput, T> read)
    {
        var input = new JsonInput(element, path);
        if (element.ValueKind != JsonValueKind.Object) throw input.Invalid("expected an object");
        var result = read(input);
        foreach (var member in element.EnumerateObject())
        {
            if (member.Value.ValueKind != JsonValueKind.Null && !input._known.Contains(member.Name))
                throw input.Invalid(
                    $"\"{member.Name}\" is not allowed here; expected {string.Join(", ", input._known.Distinct())}");
        }
        return result;
    }

    private string? Digits(string name) => Member(name) is not { } member ? null
        : member.ValueKind == JsonValueKind.String ? member.GetString() : member.GetRawText();

    private JsonElement? Member(string name)
    {
        _known.Add(name);
        return _object.TryGetProperty(name, out var member) && member.ValueKind != JsonValueKind.Null ? member : null;
    }

    private ProblemException Expected(string name, string what) =>
        ProblemException.Invalid($"{_path}.{name}: expected {what}");
}
