using System.Runtime.CompilerServices;
using System.Text.Json;
using KvStore.Shared.Text;

namespace KvStore.Cli.Exchange;

/// <summary>
/// Reads keys from JSON objects, from arrays of them, and from the dumps of etcd and Consul, all in any layout. It
/// holds no more than one key at a time.
/// </summary>
/// <param name="records">Null if each object has the fields of an entry, instead of being a record itself.</param>
internal sealed class ImportReader(Stream input, KeyEncoding keys, RecordFormat? records)
{
    private const int EntryBytesMax = InputLimits.ImportEntryBytesMax;

    private readonly TextInput _input = new(input);
    private byte[] _buffer = new byte[1 << 16];
    private int _start;
    private int _end;
    private bool _hasEnded;
    private bool _isConsulExport;
    /// <summary>The one-based line number of the first unconsumed byte.</summary>
    private long _line = 1;

    private ReadOnlySpan<byte> Left => _buffer.AsSpan(_start, _end - _start);

    /// <exception cref="CommandException">The input is invalid. The message identifies the line.</exception>
    public async IAsyncEnumerable<EntryLine> ReadAsync([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var isTruncated = false;
        while (!_hasEnded || !Left.IsEmpty)
        {
            if (IsDump() is not { } isDump)
            {
                await FillAsync(cancellationToken);
                continue;
            }
            if (isDump)
            {
                var answer = new DumpCursor();
                while (!answer.HasEnded)
                    if (Step(answer) is { } entry) yield return entry;
                    else if (!answer.HasEnded) await FillAsync(cancellationToken);
                isTruncated |= answer.IsTruncated;
                continue;
            }
            var length = Left.IndexOf((byte)'\n');
            if (length < 0 && !_hasEnded)
            {
                await FillAsync(cancellationToken);
                continue;
            }
            if (length < 0) length = Left.Length;
            // Most inputs have one object per line, which needs no separate search for its end. A record
            // always needs one, because its line may end with a nested object.
            if (Left[..length].Trim(" \t\r"u8) is [(byte)'{', ..] text && (text[^1] != '}' || records is not null))
            {
                while ((length = LengthOfObject()) == 0) await FillAsync(cancellationToken);
            }
            if (ReadObject(length) is { } read) yield return read;
            Consume(length);
            if (Left.StartsWith("\n"u8)) Consume(1);
        }
        if (isTruncated)
            throw new CommandException(ExitCode.Error, "the etcd dump is incomplete (\"more\":true): create it again "
                + "without --limit, or import the remaining keys separately");
    }

    /// <summary>
    /// Returns whether the input continues with an array or an etcd dump instead of a single entry, judging by its
    /// first JSON members. Returns null if more input is needed.
    /// </summary>
    private bool? IsDump()
    {
        // Blank lines are consumed one by one, so that errors name the right line.
        if (Left.TrimStart(" \t\r"u8).StartsWith("\n"u8)) return false;
        var reader = new Utf8JsonReader(Left, isFinalBlock: false, default);
        try
        {
            if (!reader.Read()) return _hasEnded ? false : null;
            if (reader.TokenType != JsonTokenType.StartObject) return reader.TokenType == JsonTokenType.StartArray;
            if (records is not null) return false;
            while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
            {
                if (reader.ValueSpan.SequenceEqual("header"u8) || reader.ValueSpan.SequenceEqual("kvs"u8)) return true;
                // Skip a leading "count" field. It comes first if the dump's fields were sorted, for example by jq -S.
                if (!reader.ValueSpan.SequenceEqual("count"u8)) return false;
                if (!reader.TrySkip()) break;
            }
            return _hasEnded || reader.TokenType == JsonTokenType.EndObject ? false : null;
        }
        catch (JsonException)
        {
            // Treat invalid JSON as a line. The error is reported when that line is parsed.
            return false;
        }
    }

    /// <summary>Returns the length of the object that starts the input, or 0 if more input is needed.</summary>
    private int LengthOfObject() => Parse("", () =>
    {
        var reader = new Utf8JsonReader(Left, _hasEnded, default);
        return reader.Read() && reader.TrySkip() ? (int)reader.BytesConsumed : 0;
    });

    private EntryLine? ReadObject(int length)
    {
        var line = _buffer.AsMemory(_start, length);
        if (line.Span.Trim(" \t\r"u8).IsEmpty) return null;
        return Parse("", () =>
        {
            using var json = JsonDocument.Parse(line);
            if (records is not null) return records.EntryOf(json.RootElement, _line);
            return ConsulExport.IsEntry(json.RootElement)
                ? ConsulExport.ReadLine(json.RootElement, _line) : EntryLine.Read(json.RootElement, _line, keys);
        });
    }

    /// <summary>Returns the next entry of a dump, or null if the buffered input contains no complete entry.</summary>
    private EntryLine? Step(DumpCursor answer)
    {
        JsonDocument? found = null;
        var isArray = answer.IsArray || (answer.Count == 0 && Left.TrimStart(" \t\r\n"u8).StartsWith("["u8));
        Consume(Parse(isArray ? "" : $"key {answer.Count + 1} of the etcd dump: ",
            () => answer.Read(Left, _hasEnded, out found)));
        if (found is null) return null;
        using (found)
            return answer.IsArray
                ? Parse($"item {answer.Count} of the array: ", () => ReadItem(answer, found.RootElement))
                : Parse($"key {answer.Count} of the etcd dump: ", () => EntryLine.OfEtcd(found.RootElement, _line));
    }

    /// <summary>The first item decides whether an array is a Consul export, whose values are base64.</summary>
    private EntryLine ReadItem(DumpCursor array, JsonElement item)
    {
        if (records is not null) return records.EntryOf(item, _line);
        if (array.Count == 1) _isConsulExport = ConsulExport.IsEntry(item);
        return _isConsulExport ? ConsulExport.Read(item, _line) : EntryLine.Read(item, _line, keys);
    }

    private T Parse<T>(string what, Func<T> parse)
    {
        try
        {
            return parse();
        }
        catch (JsonException e)
        {
            // The rest of the parser's message has advice for programmers, and a position within the entry.
            throw Bad($"{what}the JSON is invalid or truncated: {e.Message.Split(". ")[0]}");
        }
        catch (Exception e) when (e is FormatException or CommandException)
        {
            throw Bad(what + e.Message);
        }
        catch (InvalidOperationException)
        {
            // The JSON reader throws this for a string with a lone surrogate escape, such as \ud800.
            throw Bad($"{what}the text contains half of a surrogate pair");
        }
    }

    private CommandException Bad(string what) => new(ExitCode.Error, $"line {_line}: {what}");

    private void Consume(int bytes)
    {
        _line += Left[..bytes].Count((byte)'\n');
        _start += bytes;
    }

    private async Task FillAsync(CancellationToken cancellationToken)
    {
        if (_start > 0)
        {
            Left.CopyTo(_buffer);
            (_start, _end) = (0, _end - _start);
        }
        if (_end == _buffer.Length)
        {
            if (_end >= EntryBytesMax) throw Bad($"the entry is longer than {EntryBytesMax >> 20} MiB");
            Array.Resize(ref _buffer, _end * 2);
        }
        var read = await _input.ReadAsync(_buffer.AsMemory(_end), cancellationToken);
        _end += read;
        _hasEnded = read == 0;
    }
}
