using System.IO.Compression;
using System.Security.Cryptography;
using KvStore.Backup.Encryption;

namespace KvStore.Backup.Files;

/// <summary>Checks and opens the files of a backup.</summary>
internal sealed class BackupFileReader(BackupFolder folder, BackupKey? key)
{
    /// <summary>Whether a file is there and is what was written.</summary>
    /// <exception cref="KvBackupException">It is not; the file is named.</exception>
    public Task CheckAsync(BackupFile file, CancellationToken cancellationToken) => ReadAsync(file, cancellationToken);

    /// <summary>The file's text.</summary>
    /// <exception cref="KvBackupException">As <see cref="CheckAsync"/>.</exception>
    public async Task<Stream> OpenAsync(BackupFile file, CancellationToken cancellationToken)
    {
        var content = new MemoryStream(await ReadAsync(file, cancellationToken).ConfigureAwait(false));
        return new GZipStream(key is null ? content : new DecryptingStream(content, key), CompressionMode.Decompress);
    }

    private async Task<byte[]> ReadAsync(BackupFile file, CancellationToken cancellationToken)
    {
        var path = folder.PathOf(file.Name);
        var content = await folder.ReadFileAsync(file.Name, cancellationToken).ConfigureAwait(false);
        if (content.Length != file.Bytes)
            throw new KvBackupException(KvBackupError.Failed,
                $"{path} is damaged: it has {content.Length} bytes instead of {file.Bytes}");
        if (Convert.ToHexStringLower(SHA256.HashData(content)) != file.Sha256)
            throw new KvBackupException(KvBackupError.Failed, $"{path} is damaged: it is not what was written");
        return content;
    }
}
