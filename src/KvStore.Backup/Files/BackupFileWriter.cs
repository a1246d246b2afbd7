using System.Buffers;
using System.Security.Cryptography;
using System.Text.Encodings.Web;
using System.Text.Json;
using KvStore.Backup.Encryption;
using ZstdSharp;
using ZstdSharp.Unsafe;

namespace KvStore.Backup.Files;

/// <summary>
/// Builds data files in memory, one after the other: compressed with zstd, and encrypted if there is a key. The
/// buffers are reused from file to file. After a failure, the writer can only be disposed.
/// </summary>
internal sealed class BackupFileWriter : IDisposable
{
    /// <summary>
    /// The zstd compression level. It is the fastest regular level, because a backup competes with clients for CPU
    /// time.
    /// </summary>
    private const int CompressionLevel = 1;

    /// <summary>
    /// Sets the size of zstd's match table to 16 KiB, which fits in the L1 cache. The default table of this compression
    /// level does not.
    /// </summary>
    private const int HashLog = 12;

    /// <summary>The block size of zstd.</summary>
    private const int BlockBytes = 128 << 10;

    private readonly BackupFolder _folder;
    private readonly BackupKey? _key;
    private readonly Compressor _compressor = new(CompressionLevel);
    private readonly ArrayBufferWriter<byte> _text = new();
    private readonly ArrayBufferWriter<byte> _compressed = new();
    private readonly Utf8JsonWriter _json;

    public BackupFileWriter(BackupFolder folder, BackupKey? key)
    {
        (_folder, _key) = (folder, key);
        _compressor.SetParameter(ZSTD_cParameter.ZSTD_c_hashLog, HashLog);
        _json = new Utf8JsonWriter(_text,
            new JsonWriterOptions { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping });
    }

    /// <summary>Opens the JSON object of a new line and returns the writer for its fields.</summary>
    public Utf8JsonWriter BeginLine()
    {
        _json.WriteStartObject();
        return _json;
    }

    public void EndLine()
    {
        _json.WriteEndObject();
        EndValue();
    }

    public void WriteLine(BackupLease lease)
    {
        JsonSerializer.Serialize(_json, lease, BackupJson.Default.BackupLease);
        EndValue();
    }

    public void Write(ReadOnlySpan<byte> bytes) => _text.Write(bytes);

    /// <summary>Stores what was written since the previous file, and returns its description.</summary>
    public async Task<BackupFile> StoreAsync(string name, ulong range, long count, CancellationToken cancellationToken)
    {
        Compress(isFinalBlock: true);
        var content = _key is null ? _compressed.WrittenMemory : FileCipher.Encrypt(_compressed.WrittenSpan, _key);
        var checksum = Convert.ToHexStringLower(SHA256.HashData(content.Span));
        await _folder.WriteFileAsync(name, content, cancellationToken).ConfigureAwait(false);
        _compressed.ResetWrittenCount();
        return new BackupFile(name, range, count, content.Length, checksum);
    }

    public void Dispose()
    {
        _json.Dispose();
        _compressor.Dispose();
    }

    private void EndValue()
    {
        _json.Flush();
        _json.Reset();
        _text.Write("\n"u8);
        if (_text.WrittenCount >= BlockBytes) Compress(isFinalBlock: false);
    }

    private void Compress(bool isFinalBlock)
    {
        var text = _text.WrittenSpan;
        OperationStatus status;
        do
        {
            status = _compressor.WrapStream(text, _compressed.GetSpan(2 * BlockBytes), out var consumed,
                out var written, isFinalBlock);
            if (status == OperationStatus.InvalidData) throw new InvalidOperationException("zstd compression failed.");
            _compressed.Advance(written);
            text = text[consumed..];
        }
        while (!text.IsEmpty || (isFinalBlock && status != OperationStatus.Done));
        _text.ResetWrittenCount();
    }
}
