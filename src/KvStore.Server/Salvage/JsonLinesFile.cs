using System.Buffers;
using System.Security.Cryptography;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Unicode;
using KvStore.Storage.Encryption;
using KvStore.Storage.FileSystem;

namespace KvStore.Server.Salvage;

/// <summary>
/// Writes one JSON object per line to a new file, which is created at the first write. An encrypted file has the
/// wrapped key in its first line, and an encrypted block of whole lines in each further one, both in base64.
/// </summary>
internal sealed class JsonLinesFile(IFileSystem disk, string path, BackupKey? key) : IDisposable
{
    public static readonly JsonWriterOptions Options = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>Escaping can make text six times as long, and readers limit the length of a line.</summary>
    private const int TextBytesMax = 4 << 20;
    private const int BufferBytes = 1 << 20;

    private readonly ArrayBufferWriter<byte> _buffer = new();
    private Utf8JsonWriter? _json;
    private IFile? _file;

    public long Lines { get; private set; }

    /// <summary>Writes bytes as text, or as base64 under the name with the suffix <c>_base64</c>.</summary>
    public static void WriteBytes(Utf8JsonWriter json, string name, ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length <= TextBytesMax && Utf8.IsValid(bytes)) json.WriteString(name, bytes);
        else json.WriteBase64String($"{name}_base64", bytes);
    }

    /// <summary>Prints the lines of an encrypted file.</summary>
    /// <exception cref="EncryptionKeyException">None of the keys is that of the file.</exception>
    /// <exception cref="InvalidDataException">The file is not such a file, or is corrupt.</exception>
    public static void Decrypt(string path, IEnumerable<MasterKey> keys, TextWriter output)
    {
        using var file = File.OpenText(path);
        if (file.ReadLine() is not { } wrapped || !BackupKey.IsWellFormed(wrapped))
            throw new InvalidDataException($"{path} is not an encrypted .jsonl.enc file of a salvage");

        var dataKey = keys.Select(key => BackupKey.Unwrap(wrapped, key.Export())).OfType<BackupKey>().FirstOrDefault()
            ?? throw new EncryptionKeyException($"{path} needs another key; pass the settings of the salvaged node");
        try
        {
            while (file.ReadLine() is { } block)
                output.Write(Encoding.UTF8.GetString(FileCipher.Decrypt(Convert.FromBase64String(block), dataKey)));
        }
        catch (Exception e) when (e is FormatException or AuthenticationTagMismatchException)
        {
            throw new InvalidDataException($"{path} is corrupt; repeat the salvage", e);
        }
    }

    public Utf8JsonWriter BeginLine()
    {
        // Decrypted lines pass through a console, whose encoding may preserve only ASCII.
        _json ??= new Utf8JsonWriter(_buffer, key is null ? Options : default);
        _json.WriteStartObject();
        return _json;
    }

    public void EndLine()
    {
        _json!.WriteEndObject();
        _json.Flush();
        _json.Reset();
        _buffer.Write("\n"u8);
        Lines++;
        if (_buffer.WrittenCount >= BufferBytes) Flush();
    }

    /// <summary>Makes the file's content durable, even if it has no lines.</summary>
    public void Finish()
    {
        Flush();
        _file!.Sync();
    }

    public void Dispose()
    {
        _json?.Dispose();
        _file?.Dispose();
    }

    private void Flush()
    {
        _file ??= disk.Open(path, FileOpen.CreateNew);
        _file.WriteAt(key is null ? _buffer.WrittenSpan : Encrypt(key, isFirst: _file.Length == 0), _file.Length);
        _buffer.ResetWrittenCount();
    }

    private byte[] Encrypt(BackupKey dataKey, bool isFirst)
    {
        var block = Convert.ToBase64String(FileCipher.Encrypt(_buffer.WrittenSpan, dataKey));
        return Encoding.ASCII.GetBytes(isFirst ? $"{dataKey.Wrapped}\n{block}\n" : $"{block}\n");
    }
}
