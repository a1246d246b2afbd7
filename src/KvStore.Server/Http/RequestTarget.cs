using System.Buffers.Text;
using System.Globalization;
using System.Text;
using System.Text.Unicode;
using KvStore.Server.Http.Endpoints;

namespace KvStore.Server.Http;

/// <summary>
/// The path and query parameters of a request, decoded to bytes rather than text, because a key need not be UTF-8. All
/// methods throw <see cref="ProblemException"/> for a malformed parameter.
/// </summary>
/// <param name="text">The request target as it was sent, which starts with <see cref="Root"/>.</param>
internal sealed class RequestTarget(string text)
{
    public const string Root = "/v1/";

    private readonly int _pathEnd = text.IndexOf('?', StringComparison.Ordinal) is >= 0 and var at ? at : text.Length;
    private readonly List<(string Name, Range Value)> _parameters = [];

    public string Original => text;

    public string Keyspace => Text("{keyspace}")!;

    /// <summary>The name of the index, lock, election, queue or rate limiter in the path.</summary>
    public string Name => Text("{name}")!;

    /// <summary>Returns null if the target is outside the HTTP API. A proxy may send it as an absolute URL.</summary>
    public static RequestTarget? Find(string target)
    {
        if (!target.StartsWith('/') && target.Split('/', 4) is [_, "", _, var path]) target = "/" + path;
        return target.StartsWith(Root, StringComparison.Ordinal) ? new RequestTarget(target) : null;
    }

    /// <summary>Whether the path has the route's form. If so, its parameters are available as <c>{name}</c>.</summary>
    public bool Match(HttpRoute route)
    {
        _parameters.Clear();
        var start = Root.Length;
        foreach (var segment in route.Segments)
        {
            if (start >= _pathEnd) return false;
            var slash = segment == "{key}" ? -1 : text.IndexOf('/', start, _pathEnd - start);
            var end = slash < 0 ? _pathEnd : slash;
            if (segment[0] == '{' && end > start) _parameters.Add((segment, start..end));
            else if (!text.AsSpan(start..end).SequenceEqual(segment)) return false;
            start = end + 1;
        }
        return start > _pathEnd;
    }

    /// <summary>Refuses unknown parameters, because a misspelled TTL or fence must not be ignored.</summary>
    public void ParseQuery(string[] known)
    {
        for (int start = _pathEnd + 1, end; start < text.Length; start = end + 1)
        {
            end = text.IndexOf('&', start) is >= 0 and var next ? next : text.Length;
            if (end == start) continue;
            var nameEnd = text.IndexOf('=', start, end - start) is >= 0 and var sign ? sign : end;
            var name = text[start..nameEnd];
            if (Array.IndexOf(known, name) < 0)
                throw ProblemException.Invalid($"'{name}' is not a query parameter of this request, which accepts "
                    + (known.Length == 0 ? "none" : string.Join(", ", known)));
            if (name != IndexQueryEndpoints.Equal && Has(name))
                throw ProblemException.Invalid($"{name}: the parameter is given twice");
            _parameters.Add((name, Math.Min(nameEnd + 1, end)..end));
        }
    }

    public bool Has(string name) => RangeOf(name) is not null;

    public string? Text(string name) => RangeOf(name) is { } range ? Text(name, range) : null;

    /// <summary>Returns all values of a parameter that can be repeated, in their order.</summary>
    public IEnumerable<string> Texts(string name) =>
        _parameters.Where(parameter => parameter.Name == name).Select(parameter => Text(name, parameter.Value));

    /// <summary>Returns a key or a part of one, in the encoding that the parameter keyEncoding selects.</summary>
    public byte[]? Key(string name) => (Bytes(name), Text("keyEncoding")) switch
    {
        (_, not (null or "percent" or "base64url")) =>
            throw ProblemException.Invalid("keyEncoding: expected percent or base64url"),
        ({ } encoded, "base64url") => Base64Url.IsValid(encoded) ? Base64Url.DecodeFromUtf8(encoded)
            : throw ProblemException.Invalid($"{name}: the value is not valid base64url"),
        var (bytes, _) => bytes,
    };

    public ulong? Number(string name, ulong max = long.MaxValue, ulong min = 0) =>
        Text(name) is { } value ? ParseNumber(value, name, max, min) : null;

    public bool Flag(string name) => Text(name) switch
    {
        null or "false" => false,
        "true" or "" => true,
        _ => throw ProblemException.Invalid($"{name}: expected true or false"),
    };

    public static ulong ParseNumber(string value, string name, ulong max, ulong min) =>
        ulong.TryParse(value, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
        && number >= min && number <= max
            ? number
            : throw ProblemException.Invalid(
                string.Create(CultureInfo.InvariantCulture, $"{name}: expected an integer from {min} to {max}"));

    /// <summary>Parses a lease id. Null means no lease, and returns 0.</summary>
    public static ulong ParseLease(string? value, string name) => value is null ? 0
        : ulong.TryParse(value, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var lease) ? lease
        : throw ProblemException.Invalid($"{name}: expected the hexadecimal id of a lease");

    private Range? RangeOf(string name)
    {
        foreach (var parameter in _parameters)
            if (parameter.Name == name) return parameter.Value;
        return null;
    }

    private string Text(string name, Range range) => Decode(name, range) is var bytes && Utf8.IsValid(bytes)
        ? Encoding.UTF8.GetString(bytes) : throw ProblemException.Invalid($"{name}: the text is not valid UTF-8");

    private byte[]? Bytes(string name) => RangeOf(name) is { } range ? Decode(name, range) : null;

    private byte[] Decode(string name, Range range)
    {
        var encoded = text.AsSpan(range);
        var (bytes, length, isQuery) = (new byte[encoded.Length], 0, range.Start.Value > _pathEnd);
        for (var i = 0; i < encoded.Length; i++, length++)
        {
            if (encoded[i] is not '%' and < '\x80')
                bytes[length] = (byte)(isQuery && encoded[i] == '+' ? ' ' : encoded[i]);
            else if (encoded[i] == '%' && i + 2 < encoded.Length && byte.TryParse(encoded.Slice(i + 1, 2),
                NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out bytes[length])) i += 2;
            else throw ProblemException.Invalid($"{name}: write '%' as %25, and other special bytes as %XX");
        }
        return length == bytes.Length ? bytes : bytes[..length];
    }
}
