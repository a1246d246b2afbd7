using System.Buffers;
using System.IO.Compression;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using System.Text;
using KvStore.Cli.Exchange.Csv;
using KvStore.Cli.Streams;
using KvStore.Shared.Text;

namespace KvStore.Cli.Exchange;

/// <summary>
/// Decompresses and decodes the input of an import, and chooses its reader. Only the content decides, so a pipe is read
/// like a file.
/// </summary>
/// <param name="records">Null if each entry of the input has its own key.</param>
/// <param name="inform">Receives a notice about lines that are skipped.</param>
internal sealed class ImportInput(Stream input, KeyEncoding keys, RecordFormat? records, Action<string> inform)
{
    private const int MagicBytes = 4, BufferBytes = 1 << 16;

    /// <summary>The encoding of an input without a byte order mark.</summary>
    public Encoding Encoding { get; init; } = TextDecoding.Utf8;

    /// <exception cref="CommandException">The input is invalid.</exception>
    public async IAsyncEnumerable<EntryLine> ReadAsync([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var entries = DecodeAsync(cancellationToken).GetAsyncEnumerator(cancellationToken);
        var isAbandoned = false;
        try
        {
            while (await MoveNextAsync()) yield return entries.Current;
        }
        finally
        {
            if (!isAbandoned) await entries.DisposeAsync();
        }

        async ValueTask<bool> MoveNextAsync()
        {
            var next = entries.MoveNextAsync().AsTask();
            try
            {
                // A read from a pipe cannot be cancelled, so an interrupt abandons it.
                return await next.WaitAsync(cancellationToken);
            }
            catch (Exception e) when (CauseOf(e) is { } cause)
            {
                throw new CommandException(ExitCode.Error, $"the input cannot be read: {cause}");
            }
            finally
            {
                isAbandoned = !next.IsCompleted;
            }
        }
    }

    private static PipeReader PipeOf(Stream stream) =>
        PipeReader.Create(stream, new StreamPipeReaderOptions(bufferSize: BufferBytes, leaveOpen: true));

    /// <summary>Returns the first bytes without consuming them. Only a shorter input gives fewer bytes.</summary>
    private static async Task<byte[]> PeekAsync(PipeReader reader, int bytesMin, CancellationToken cancellationToken)
    {
        var buffer = (await reader.ReadAtLeastAsync(bytesMin, cancellationToken)).Buffer;
        var start = buffer.ToArray();
        reader.AdvanceTo(buffer.Start);
        return start;
    }

    /// <summary>Returns the first two bytes that are not white space, or fewer if the input has no more.</summary>
    private static async Task<byte[]> PeekTextAsync(PipeReader reader, CancellationToken cancellationToken)
    {
        for (var length = 1; ; length *= 2)
        {
            var start = await PeekAsync(reader, length, cancellationToken);
            byte[] text = [.. start.Where(next => !" \t\r\n"u8.Contains(next)).Take(2)];
            if (text.Length == 2 || start.Length < length || length >= BufferBytes) return text;
        }
    }

    private static Stream Decompress(Stream stream, byte[] magic) => magic switch
    {
        [0x1F, 0x8B, ..] => new GZipStream(stream, CompressionMode.Decompress),
        [0x50, 0x4B, 3, 4, ..] or [0xD0, 0xCF, 0x11, 0xE0, ..] => throw new TextInputException(
            "it is a spreadsheet or a ZIP archive. Save it as CSV in UTF-8, or extract it"),
        [0x28, 0xB5, 0x2F, 0xFD, ..] or [0xFD, 0x37, 0x7A, 0x58, ..] or [0x42, 0x5A, 0x68, >= 0x31 and <= 0x39, ..] =>
            throw new TextInputException("it is compressed with zstd, xz or bzip2. Decompress it, or use gzip"),
        _ => stream,
    };

    private static string? CauseOf(Exception error) => error switch
    {
        TextInputException { Message: TextDecoding.HasNulBytes } => $"{error.Message}, or specify --encoding utf-16le",
        TextInputException => error.Message,
        InvalidDataException => "its gzip data is truncated or corrupt",
        _ => null,
    };

    private async IAsyncEnumerable<EntryLine> DecodeAsync([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var raw = PipeOf(input);
        var magic = await PeekAsync(raw, MagicBytes, cancellationToken);
        await using var content = Decompress(raw.AsStream(), magic);
        var text = PipeOf(DecodedStream.OfImport(content, Encoding));
        var start = await PeekTextAsync(text, cancellationToken);
        await foreach (var entry in ReaderFor(text, start, cancellationToken)) yield return entry;
    }

    private IAsyncEnumerable<EntryLine> ReaderFor(PipeReader text, byte[] start, CancellationToken cancellationToken)
    {
        var mayBeJson = start is [] or [(byte)'{' or (byte)'[', ..];
        if (records is null && !mayBeJson)
            throw new CommandException(ExitCode.Error, "line 1: the input is not JSON. To import CSV, specify the "
                + "key of each row, as in --key 'users/{id}'");
        // The title or the first column of a CSV file may start with a bracket too.
        var isCsv = !mayBeJson || start is [(byte)'[', not ((byte)'{' or (byte)'[' or (byte)']')];
        if (records is not null && start is not [] && (isCsv || records.Csv.Delimiter is not null))
            return records.IsExtendedJson
                ? throw new CommandException(ExitCode.Usage, "--extended-json applies to JSON, but the input is CSV")
                : new CsvRecordReader(records.Key, records.Csv, inform).ReadAsync(text, cancellationToken);
        if (records is { Csv.AreDefault: false } && start is not [])
            throw new CommandException(ExitCode.Usage, "--type, --null, --decimal-comma, --escape, --on-total and "
                + "--header-line apply to CSV, but the input is JSON");
        return new ImportReader(text.AsStream(), keys, records).ReadAsync(cancellationToken);
    }
}
