using System.Buffers;
using System.Buffers.Text;
using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Unicode;
using Google.Protobuf;
using KvStore.Server.Memory;

namespace KvStore.Server.Http.Json;

/// <summary>
/// Reads one JSON object of a request. A member that is null counts as absent. A member that the reader does not ask
/// for is refused, because a misspelled condition must not be ignored. All methods throw
/// <see cref="ProblemException"/> with the path of the offending member.
/// </summary>
/// <remarks>
/// An instance knows only where the members of its own object lie in the body, and scans a nested value when it is
/// read. An index of all tokens, such as that of <see cref="JsonDocument"/>, can take many times the size of the body.
/// </remarks>
internal sealed class JsonInput
{
    public const int DepthMax = 128;

    private const int MembersMax = 64, NameBytesMax = 256, DigitsMax = 64;

    /// <summary>
    /// Each level of nesting scans its content again. This limit bounds the CPU time, and lets the largest body have
    /// the deepest transaction of an ordinary keyspace.
    /// </summary>
    private const int ScansMax = 32, ScannedBytesMin = 1 << 20;

    private static readonly JsonReaderOptions Options = new() { MaxDepth = DepthMax };

    private readonly Body _body;
    private readonly string _path;
    private readonly List<(string Name, ReadOnlyMemory<byte> Json)> _members = [];
    private readonly List<string> _known = [];

    private JsonInput(Body body, ReadOnlyMemory<byte> json, string path)
    {
        (_body, _path) = (body, path);
        var reader = Scan(json);
        if (reader.TokenType != JsonTokenType.StartObject)
        {
            reader.Skip();
            throw Invalid("expected an object");
        }
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            if (_members.Count == MembersMax) throw Invalid($"the object has more than {MembersMax} members");
            if (reader.ValueSpan.Length > NameBytesMax) throw Invalid("the name of a member is too long");
            var name = reader.GetString()!;
            if (!Find(name).IsEmpty) throw Invalid($"the member \"{name}\" is given twice");
            reader.Read();
            _members.Add((name, TakeValue(ref reader, json)));
        }
        // The reader throws if anything but white space follows the object.
        reader.Read();
    }

    public ParsingMemory Memory => _body.Memory;

    /// <summary>Parses a body. An empty body is an empty object. Byte strings may share the body's memory.</summary>
    public static T Parse<T>(ReadOnlyMemory<byte> body, ParsingMemory memory, Func<JsonInput, T> read)
    {
        body = RequestBody.WithoutByteOrderMark(body);
        if (!Utf8.IsValid(body.Span))
            throw ProblemException.Invalid("the request is not valid JSON: it must be encoded in UTF-8");
        try
        {
            var shared = new Body(memory) { ScanBytesLeft = (long)ScansMax * Math.Max(body.Length, ScannedBytesMin) };
            return new JsonInput(shared, body.IsEmpty ? "{}"u8.ToArray() : body, "$").ReadAll(read);
        }
        // The reader throws InvalidOperationException for a string that is not valid Unicode.
        catch (Exception e) when (e is JsonException or InvalidOperationException)
        {
            throw ProblemException.Invalid($"the request is not valid JSON: {e.Message}");
        }
    }

    public ProblemException Invalid(string reason) => ProblemException.Invalid($"{_path}: {reason}");

    public ProblemException Missing(string name) => Invalid($"the member \"{name}\" is required");

    public string? Text(string name) => Utf8Text(name) is { } text ? Decode(text) : null;

    /// <summary>Reads a word in lower case, because generated clients may capitalize the values of an enum.</summary>
    public string? Choice(string name) => Text(name)?.ToLowerInvariant();

    /// <summary>Reads the text in the member NAME, or the bytes in the member NAMEBase64.</summary>
    public ByteString? Bytes(string name)
    {
        var (text, encodedName) = (Utf8Text(name), $"{name}Base64");
        if (Utf8Text(encodedName) is not { } encoded)
            return text is { } plain ? UnsafeByteOperations.UnsafeWrap(plain) : null;
        var bytes = new byte[Base64.GetMaxDecodedFromUtf8Length(encoded.Length)];
        return text is null && Base64.DecodeFromUtf8(encoded.Span, bytes, out _, out var length) == OperationStatus.Done
            ? UnsafeByteOperations.UnsafeWrap(bytes.AsMemory(0, length))
            : throw Expected(encodedName, $"a string in base64, and no member \"{name}\"");
    }

    /// <summary>Returns the JSON of a member exactly as it was sent.</summary>
    public ByteString? Raw(string name) =>
        Member(name) is { IsEmpty: false } json ? UnsafeByteOperations.UnsafeWrap(json) : null;

    /// <inheritdoc cref="Raw"/>
    public string? RawText(string name) => Member(name) is { IsEmpty: false } json ? Decode(json) : null;

    /// <summary>Returns the JSON of each element of an array exactly as it was sent.</summary>
    public List<string> RawTexts(string name) => Elements(name, (json, _) =>
    {
        Memory.Add(ParsingMemory.ObjectBytes);
        return Decode(json);
    });

    public bool? Flag(string name) => Member(name).Span switch
    {
        [] => null,
        [(byte)'t', ..] => true,
        [(byte)'f', ..] => false,
        _ => throw Expected(name, "true or false"),
    };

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
        Member(name) is { IsEmpty: false } json ? new JsonInput(_body, json, $"{_path}.{name}").ReadAll(read) : null;

    public List<T> Objects<T>(string name, Func<JsonInput, T> read) =>
        Elements(name, (json, index) => new JsonInput(_body, json, $"{_path}.{name}[{index}]").ReadAll(read));

    private List<T> Elements<T>(string name, Func<ReadOnlyMemory<byte>, int, T> read)
    {
        List<T> items = [];
        if (Member(name) is not { IsEmpty: false } json) return items;
        var reader = Scan(json);
        if (reader.TokenType != JsonTokenType.StartArray) throw Expected(name, "an array");
        while (reader.Read() && reader.TokenType != JsonTokenType.EndArray)
            items.Add(read(TakeValue(ref reader, json), items.Count));
        return items;
    }

    private string Decode(ReadOnlyMemory<byte> text)
    {
        Memory.Add(sizeof(char) * text.Length);
        return Encoding.UTF8.GetString(text.Span);
    }

    /// <summary>Skips the value at which the reader stands, and returns its JSON.</summary>
    private static ReadOnlyMemory<byte> TakeValue(ref Utf8JsonReader reader, ReadOnlyMemory<byte> json)
    {
        var start = (int)reader.TokenStartIndex;
        reader.Skip();
        return json[start..(int)reader.BytesConsumed];
    }

    private static bool IsNull(ReadOnlyMemory<byte> json) => json.Span is [(byte)'n', ..];

    /// <summary>Returns a reader that stands at the first token of a value.</summary>
    private Utf8JsonReader Scan(ReadOnlyMemory<byte> json)
    {
        if ((_body.ScanBytesLeft -= json.Length) < 0) throw Invalid("the request is nested too deeply for its size");
        var reader = new Utf8JsonReader(json.Span, Options);
        reader.Read();
        return reader;
    }

    private T ReadAll<T>(Func<JsonInput, T> read)
    {
        Memory.Add(ParsingMemory.ObjectBytes);
        var result = read(this);
        foreach (var (name, json) in _members)
        {
            if (!IsNull(json) && !_known.Contains(name))
                throw Invalid($"\"{name}\" is not allowed here; expected "
                    + (_known.Count == 0 ? "no members" : string.Join(", ", _known.Distinct())));
        }
        return result;
    }

    private ReadOnlyMemory<byte>? Utf8Text(string name)
    {
        if (Member(name) is not { IsEmpty: false } json) return null;
        if (json.Span[0] != '"') throw Expected(name, "a string");
        if (!json.Span.Contains((byte)'\\')) return json[1..^1];
        var text = new byte[json.Length];
        return text.AsMemory(0, Scan(json).CopyString(text));
    }

    private string? Digits(string name) => Member(name).Span switch
    {
        [] => null,
        { Length: > DigitsMax } => "",
        [(byte)'"', ..] => Text(name),
        var json => Encoding.UTF8.GetString(json),
    };

    /// <summary>Returns the JSON of a member, which is empty if the member is absent or null.</summary>
    private ReadOnlyMemory<byte> Member(string name)
    {
        _known.Add(name);
        return Find(name) is var json && IsNull(json) ? default : json;
    }

    private ReadOnlyMemory<byte> Find(string name)
    {
        foreach (var member in _members)
            if (member.Name == name) return member.Json;
        return default;
    }

    private ProblemException Expected(string name, string what) =>
        ProblemException.Invalid($"{_path}.{name}: expected {what}");

    /// <summary>The limits that all objects of one body share.</summary>
    private sealed class Body(ParsingMemory memory)
    {
        public ParsingMemory Memory => memory;

        public long ScanBytesLeft { get; set; }
    }
}
