using System.Globalization;
using System.Security.Cryptography;
using System.Text.Json.Serialization.Metadata;
using KvStore.Backup.Concurrency;
using KvStore.Backup.Encryption;
using KvStore.Backup.Storage;

namespace KvStore.Backup.Files;

/// <summary>
/// The folder of one full backup or one log. A full backup is finished once it has a manifest, which is written last.
/// Until then, a progress file records which parts have been stored.
/// </summary>
/// <param name="storage">The backup location.</param>
/// <param name="folder">The folder's name in the location, or "" if the location is the folder itself.</param>
internal sealed class BackupFolder(IBackupStorage storage, string folder)
{
    public const string ManifestName = "manifest.json";
    public const string ProgressName = "unfinished.json";
    private const string NameFormat = "yyyyMMdd'T'HHmmss.fff'Z'";

    /// <summary>The number of data files that are read in parallel. Each takes up to about 32 MiB of memory.</summary>
    public static int FilesAtOnce { get; } = Math.Clamp(Environment.ProcessorCount, 4, 8);

    public string Path => storage.PathOf(folder);

    public string Name => System.IO.Path.GetFileName(Path);

    /// <summary>The name for a backup or log that starts at the given time.</summary>
    public static string NameAt(DateTimeOffset time) =>
        time.UtcDateTime.ToString(NameFormat, CultureInfo.InvariantCulture);

    /// <summary>The time that a generated name encodes, or null if a user chose the name.</summary>
    public static DateTimeOffset? TimeOf(string name) =>
        DateTimeOffset.TryParseExact(name, NameFormat, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal,
            out var time) ? time : null;

    public string PathOf(string file) => storage.PathOf(NameOf(file));

    /// <inheritdoc cref="IBackupStorage.LockAsync"/>
    public Task<IAsyncDisposable> LockAsync(CancellationToken cancellationToken) =>
        storage.LockAsync(folder, cancellationToken);

    public async Task<bool> HasAsync(string file, CancellationToken cancellationToken) =>
        await storage.FindAsync(NameOf(file), cancellationToken).ConfigureAwait(false) is not null;

    /// <summary>Whether a finished full backup has been pruned, which deletes its manifest first.</summary>
    public async Task<bool> IsPrunedAsync(CancellationToken cancellationToken) =>
        !await HasAsync(ManifestName, cancellationToken).ConfigureAwait(false);

    /// <summary>
    /// Lists the files of the folder. A listing may lag behind recent writes, so it does not prove that a file is
    /// missing.
    /// </summary>
    public async Task<IReadOnlyList<StoredFile>> ListAsync(CancellationToken cancellationToken) =>
        (await storage.ListAsync(folder, cancellationToken).ConfigureAwait(false))?.Files ?? [];

    /// <summary>Reads a data file and verifies its length and checksum.</summary>
    /// <exception cref="KvBackupException">The file is missing or corrupt.</exception>
    public async Task<BackupFileContent> ReadFileAsync(BackupFile file, CancellationToken cancellationToken)
    {
        var path = PathOf(file.Name);
        var content = await ReadAsync(file.Name, cancellationToken).ConfigureAwait(false);
        if (content.Length != file.Bytes) throw Corruption.WrongLength(path, content.Length, file);
        if (Convert.ToHexStringLower(SHA256.HashData(content)) != file.Sha256)
            throw Corruption.Of(path, "its checksum does not match");
        return new BackupFileContent(path, content);
    }

    /// <summary>Reads every file of a backup. Returns a corruption, or null if the backup is intact.</summary>
    public async Task<KvBackupException?> FindCorruptionAsync(BackupManifest manifest,
        CancellationToken cancellationToken)
    {
        try
        {
            await ParallelLoop.RunAsync(manifest.Files, FilesAtOnce, ReadFileAsync, cancellationToken)
                .ConfigureAwait(false);
            return null;
        }
        catch (KvBackupException e) when (e.Error == KvBackupError.Corrupt)
        {
            return e;
        }
    }

    /// <summary>
    /// Checks that the files of a backup exist. It compares only names and lengths, which is cheaper than reading the
    /// files.
    /// </summary>
    public async Task<KvBackupException?> FindMissingFileAsync(BackupManifest manifest,
        CancellationToken cancellationToken)
    {
        var listed = (await ListAsync(cancellationToken).ConfigureAwait(false))
            .Select(file => (file.Name, file.Bytes)).ToHashSet();
        foreach (var file in manifest.Files.Where(file => !listed.Contains((file.Name, file.Bytes))))
        {
            var found = await storage.FindAsync(NameOf(file.Name), cancellationToken).ConfigureAwait(false);
            if (found is null) return Corruption.Missing(PathOf(file.Name));
            if (found.Bytes != file.Bytes) return Corruption.WrongLength(PathOf(file.Name), found.Bytes, file);
        }
        return null;
    }

    /// <summary>Writes a file that no manifest lists yet, replacing the leftover of an interrupted run.</summary>
    public async Task WriteFileAsync(string file, ReadOnlyMemory<byte> content, CancellationToken cancellationToken)
    {
        await DeleteFileAsync(file, cancellationToken).ConfigureAwait(false);
        await storage.CreateAsync(NameOf(file), content, cancellationToken).ConfigureAwait(false);
    }

    public Task DeleteFileAsync(string file, CancellationToken cancellationToken) =>
        storage.DeleteAsync(NameOf(file), cancellationToken);

    /// <inheritdoc cref="ReadSealedAsync"/>
    public Task<BackupManifest> ReadManifestAsync(byte[]? userKey, CancellationToken cancellationToken) =>
        ReadSealedAsync(ManifestName, BackupJson.Default.BackupManifest, userKey, KeyMismatch.Fail, cancellationToken);

    /// <inheritdoc cref="ReadSealedAsync"/>
    public async Task<BackupManifest> ReadProgressAsync(byte[]? userKey, CancellationToken cancellationToken)
    {
        var stored = await ReadSealedAsync(ProgressName, BackupJson.Default.BackupManifest, userKey,
            KeyMismatch.ReadRedacted, cancellationToken).ConfigureAwait(false);
        return stored with { Files = [.. stored.Files, .. stored.UnorderedFiles ?? []], UnorderedFiles = null };
    }

    /// <summary>Reads a manifest. Without the user's key, it is redacted and its signature is not verified.</summary>
    /// <exception cref="KvBackupException">The manifest is missing or corrupt, has a newer format, or the key is
    /// wrong.</exception>
    public async Task<T> ReadSealedAsync<T>(string name, JsonTypeInfo<T> type, byte[]? userKey, KeyMismatch mismatch,
        CancellationToken cancellationToken) where T : IManifest
    {
        var content = await ReadAsync(name, cancellationToken).ConfigureAwait(false);
        return ManifestEnvelope.Open(PathOf(name), content, type, KeyOf);

        BackupKey? KeyOf(T manifest)
        {
            if (userKey is null || manifest.Key is null) return null;
            return mismatch == KeyMismatch.Fail
                ? UnwrapKey(manifest, userKey) : BackupKey.Unwrap(manifest.Key, userKey);
        }
    }

    public Task WriteProgressAsync(BackupManifest manifest, BackupKey? key, CancellationToken cancellationToken)
    {
        var incomplete = manifest.Ranges.Where(range => !range.Complete).Select(range => range.Range).ToHashSet();
        var isUnordered = manifest.Files.ToLookup(file => incomplete.Contains(file.Range));
        var stored = manifest with { Files = [.. isUnordered[false]], UnorderedFiles = [.. isUnordered[true]] };
        return storage.ReplaceAsync(NameOf(ProgressName), Seal(stored, key), cancellationToken);
    }

    /// <summary>Writes the manifest, which marks the backup as finished.</summary>
    public async Task FinishAsync(BackupManifest manifest, BackupKey? key, CancellationToken cancellationToken)
    {
        await storage.CreateAsync(NameOf(ManifestName), Seal(manifest, key), cancellationToken).ConfigureAwait(false);
        await DeleteFileAsync(ProgressName, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Returns the data key, or null if the files are not encrypted.</summary>
    /// <exception cref="KvBackupException">The user's key is missing or wrong.</exception>
    public BackupKey? UnwrapKey(IManifest manifest, byte[]? userKey)
    {
        if (manifest.Key is null) return null;
        if (userKey is null)
            throw new KvBackupException(KvBackupError.InvalidArgument,
                $"{Path} is encrypted: provide its encryption key (kvctl: --key-file)");
        return BackupKey.Unwrap(manifest.Key, userKey)
            ?? throw new KvBackupException(KvBackupError.InvalidArgument, $"{Path} is encrypted with another key");
    }

    /// <summary>Deletes the manifest first, so that a partly deleted backup never looks finished.</summary>
    public async Task DeleteAsync(CancellationToken cancellationToken)
    {
        await DeleteFileAsync(ManifestName, cancellationToken).ConfigureAwait(false);
        foreach (var file in await ListAsync(cancellationToken).ConfigureAwait(false))
            await DeleteFileAsync(file.Name, cancellationToken).ConfigureAwait(false);
    }

    private static byte[] Seal(BackupManifest manifest, BackupKey? key) =>
        ManifestEnvelope.Seal(manifest, BackupJson.Default.BackupManifest, key);

    private string NameOf(string file) => folder == "" ? file : $"{folder}/{file}";

    private async Task<byte[]> ReadAsync(string file, CancellationToken cancellationToken) =>
        await storage.ReadAsync(NameOf(file), cancellationToken).ConfigureAwait(false)
        ?? throw Corruption.Missing(PathOf(file));
}
