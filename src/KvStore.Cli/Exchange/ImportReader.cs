using System.Runtime.CompilerServices;
using System.Text.Json;
using KvStore.Protocol.Text;

namespace KvStore.Cli.Exchange;

/// <summary>
/// Reads keys from JSON lines, and from the dumps of etcd and Consul in any layout. It holds no more than one key at
/// a time.
/// </summary>
internal sealed class ImportReader(Stream input, KeyEncoding keys)
{
    private const int EntryBytesMax = InputLimits.ImportEntryBytesMax;

    private readonly Utf8Input _input = new(input);
    private byte[] _buffer = new byte[1 << 16];
    private int _start;
    private int _end;
    private bool _hasEnded;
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
            if (ReadLine(length) is { } line) yield return line;
            Consume(Math.Min(length + 1, Left.Length));
        }
        if (isTruncated)
            throw new CommandException(ExitCode.Error, "the etcd dump is incomplete (\"more\":true): create it again "
                + "without --limit, or import the remaining keys separately");
    }

    /// <summary>
    /// Returns whether the input continues with an etcd or Consul dump instead of a JSON line, judging by its first
    /// JSON members. Returns null if more input is needed.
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

    private EntryLine? ReadLine(int length)
    {
        var line = _buffer.AsMemory(_start, length);
        if (line.Span.Trim(" \t\r"u8).IsEmpty) return null;
        return Parse("", () =>
        {
            using var json = JsonDocument.Parse(line);
            return ConsulExport.IsEntry(json.RootElement)
                ? ConsulExport.ReadLine(json.RootElement, _line) : EntryLine.Read(json.RootElement, _line, keys);
        });
    }

    /// <summary>Returns the next entry of a dump, or null if the buffered input contains no complete entry.</summary>
    private EntryLine? Step(DumpCursor answer)
    {
        JsonDocument? found = null;
        var isArray = answer.IsConsul || (answer.Count == 0 && Left.TrimStart(" \t\r\n"u8).StartsWith("["u8));
        Parse(isArray ? "" : $"key {answer.Count + 1} of the etcd dump: ", () =>
        {
            Consume(answer.Read(Left, _hasEnded, out found));
            return default;
        });
        if (found is null) return null;
        using (found)
            return answer.IsConsul
                ? Parse($"item {answer.Count} of the array: ", () => ConsulExport.Read(found.RootElement, _line))
                : Parse($"key {answer.Count} of the etcd dump: ", () => EntryLine.OfEtcd(found.RootElement, _line));
    }

    private EntryLine Parse(string what, Func<EntryLine> parse)
    {
        try
        {
            return parse();
        }
        catch (JsonException)
        {
            throw Bad(what + "the JSON is invalid or truncated");
        }
        catch (Exception e) when (e is FormatException or CommandException)
        {
            throw Bad(what + e.Message);
        }
        catch (InvalidOperationException)
        {
            // The JSON reader throws this for a string with a lone surrogate escape, such as \ud800.
            throw Bad(what + "the text contains half of a surrogate pair, or bytes that are not UTF-8");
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
        try
        {
            // A read from a pipe cannot be cancelled, so an interrupt abandons it.
            var read = await _input.ReadAsync(_buffer.AsMemory(_end), cancellationToken).WaitAsync(cancellationToken);
            _end += read;
            _hasEnded = read == 0;
        }
        catch (TextInputException e)
        {
            throw new CommandException(ExitCode.Error, $"the input cannot be read: {e.Message}");
        }
    }
}
