using System.IO.Compression;
using System.Security.Cryptography;
using KvStore.Backup.Encryption;

namespace KvStore.Backup.Files;

/// <summary>One file of a backup: compressed lines, encrypted when there is a key.</summary>
internal sealed class BackupFileWriter : IDisposable
{
    private readonly BackupFolder _folder;
    private readonly MemoryStream _content = new();
    private readonly EncryptingStream? _cipher;
    private readonly GZipStream _zip;

    public BackupFileWriter(BackupFolder folder, string name, BackupKey? key)
    {
        Name = name;
        _folder = folder;
        _cipher = key is null ? null : new EncryptingStream(_content, key);
        _zip = new GZipStream((Stream?)_cipher ?? _content, CompressionLevel.Fastest, leaveOpen: true);
        Lines = new BufferedStream(_zip, 1 << 16);
    }

    public string Name { get; }

    /// <summary>Takes the text.</summary>
    public Stream Lines { get; }

    /// <summary>Brings the file to the storage. Without this there is no such file.</summary>
    public async Task<BackupFile> CompleteAsync(ulong range, long keys, CancellationToken cancellationToken)
    {
        await Lines.DisposeAsync().ConfigureAwait(false);
        _cipher?.Complete();
        var content = _content.GetBuffer().AsMemory(0, (int)_content.Length);
        await _folder.WriteFileAsync(Name, content, cancellationToken).ConfigureAwait(false);
        var hash = Convert.ToHexStringLower(SHA256.HashData(content.Span));
        return new BackupFile(Name, range, keys, content.Length, hash);
    }

    public void Dispose()
    {
        _zip.Dispose();
        _cipher?.Dispose();
        _content.Dispose();
    }
}
