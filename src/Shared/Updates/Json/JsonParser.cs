using System.Buffers;
using System.Text;

namespace KvStore.Shared.Updates.Json;

/// <summary>
/// Parses JSON as RFC 8259 defines it, and also refuses duplicate member names. No library is used, because the set of
/// accepted texts must not change with the version of a library.
/// </summary>
internal ref struct JsonParser
{
    private readonly ReadOnlySpan<byte> _text;
    private readonly UpdateFailure _ifMalformed;
    private readonly List<JsonToken> _tokens = [];
    private int _position;

    private JsonParser(ReadOnlySpan<byte> text, UpdateFailure ifMalformed)
    {
        _text = text;
        _ifMalformed = ifMalformed;
    }

    /// <summary>The next byte, or -1 at the end of the text.</summary>
    private readonly int Next => _position < _text.Length ? _text[_position] : -1;

    /// <exception cref="UpdateRefusedException">The text is malformed, too large or nested too deeply.</exception>
    public static JsonValue Parse(ReadOnlyMemory<byte> text, UpdateFailure ifMalformed = UpdateFailure.NotJson)
    {
        if (text.Length > UpdateLimits.JsonBytesMax)
            throw new UpdateRefusedException(UpdateFailure.JsonTooLarge, text.Length);
        var parser = new JsonParser(text.Span, ifMalformed);
        parser.SkipWhitespace();
        parser.ReadValue(parser._position, depth: 0);
        parser.Require(parser.Next == -1);
        return new JsonValue(text, parser._tokens, 0);
    }

    /// <summary>Reads a value and the whitespace after it.</summary>
    private void ReadValue(int itemStart, int depth)
    {
        var (index, start) = (_tokens.Count, _position);
        _tokens.Add(default);
        if (Take('{')) ReadItems('}', new HashSet<string>(StringComparer.Ordinal), depth + 1);
        else if (Take('[')) ReadItems(']', names: null, depth + 1);
        else if (Next == '"') ReadString();
        else if (!Take("true"u8) && !Take("false"u8) && !Take("null"u8)) ReadNumber();
        _tokens[index] = new JsonToken(itemStart, start, _position, _tokens.Count);
        SkipWhitespace();
    }

    private void ReadItems(char closing, HashSet<string>? names, int depth)
    {
        if (depth > UpdateLimits.JsonDepthMax) throw new UpdateRefusedException(UpdateFailure.JsonTooDeep);
        SkipWhitespace();
        if (Take(closing)) return;
        do
        {
            SkipWhitespace();
            var itemStart = _position;
            if (names is not null)
            {
                ReadString();
                Require(names.Add(JsonStrings.Decode(_text[itemStart..])));
                SkipWhitespace();
                Require(Take(':'));
                SkipWhitespace();
            }
            ReadValue(itemStart, depth);
        }
        while (Take(','));
        Require(Take(closing));
    }

    private void ReadString()
    {
        Require(Take('"'));
        while (!Take('"'))
        {
            Require(Next >= ' ');
            if (Take('\\')) ReadEscape();
            else if (Next < 0x80) _position++;
            else
            {
                Require(Rune.DecodeFromUtf8(_text[_position..], out _, out var length) == OperationStatus.Done);
                _position += length;
            }
        }
    }

    private void ReadEscape()
    {
        if (Take('u'))
        {
            for (var i = 0; i < 4; i++, _position++) Require(char.IsAsciiHexDigit((char)Next));
            return;
        }
        Require(JsonStrings.Escapes.Contains((char)Next, StringComparison.Ordinal));
        _position++;
    }

    private void ReadNumber()
    {
        Take('-');
        if (!Take('0')) ReadDigits();
        if (Take('.')) ReadDigits();
        if (!Take('e') && !Take('E')) return;
        if (!Take('+')) Take('-');
        ReadDigits();
    }

    private void ReadDigits()
    {
        Require(Next is >= '0' and <= '9');
        while (Next is >= '0' and <= '9') _position++;
    }

    private void SkipWhitespace()
    {
        while (Next is ' ' or '\t' or '\n' or '\r') _position++;
    }

    private bool Take(char expected)
    {
        if (Next != expected) return false;
        _position++;
        return true;
    }

    private bool Take(ReadOnlySpan<byte> expected)
    {
        if (!_text[_position..].StartsWith(expected)) return false;
        _position += expected.Length;
        return true;
    }

    private readonly void Require(bool isValid)
    {
        if (!isValid) throw new UpdateRefusedException(_ifMalformed, _position);
    }
}
