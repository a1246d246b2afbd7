using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using KvStore.Backup.Encryption;
using KvStore.Backup.Storage;

namespace KvStore.Backup.Files;

/// <summary>
/// The folder of one backup, named after when it was begun. It is whole when it has a manifest, which is written last;
/// until then another file says how far it is.
/// </summary>
/// <param name="storage">Where it is.</param>
/// <param name="folder">Its name there; "": the storage is the backup's own folder.</param>
internal sealed class BackupFolder(IBackupStorage storage, string folder)
{
    private const string ManifestName = "manifest.json";
    private const string ProgressName = "unfinished.json";
    private const string NameFormat = "yyyyMMdd'T'HHmmss.fff'Z'";

    public string Path => storage.PathOf(folder);

    public string Name => System.IO.Path.GetFileName(Path);

    public string PathOf(string file) => storage.PathOf(NameOf(file));

    /// <summary>The backups in a storage, oldest first.</summary>
    /// <exception cref="KvBackupException">There is no such place.</exception>
    public static async Task<List<BackupFolder>> InAsync(IBackupStorage storage, CancellationToken cancellationToken)
    {
        var listing = await storage.ListAsync("", cancellationToken).ConfigureAwait(false)
            ?? throw new KvBackupException(KvBackupError.NotFound, $"there is no {storage.PathOf("")}");
        var backups = new List<BackupFolder>();
        foreach (var found in listing.Folders.Select(name => new BackupFolder(storage, name)))
            if (await found.IsWholeAsync(cancellationToken).ConfigureAwait(false)
                || await found.FindFileAsync(ProgressName, cancellationToken).ConfigureAwait(false) is not null)
                backups.Add(found);
        return backups;
    }

    /// <summary>The backup that a user names: its own folder, or the newest whole one in the folder of all.</summary>
    /// <exception cref="KvBackupException">There is none.</exception>
    public static async Task<BackupFolder> FindAsync(IBackupStorage storage, CancellationToken cancellationToken)
    {
        var named = new BackupFolder(storage, "");
        if (await named.IsWholeAsync(cancellationToken).ConfigureAwait(false)) return named;
        foreach (var found in Enumerable.Reverse(await InAsync(storage, cancellationToken).ConfigureAwait(false)))
            if (await found.IsWholeAsync(cancellationToken).ConfigureAwait(false)) return found;
        throw new KvBackupException(KvBackupError.NotFound, $"there is no finished backup in {named.Path}");
    }

    public static string NameAt(DateTimeOffset now) =>
        now.UtcDateTime.ToString(NameFormat, CultureInfo.InvariantCulture);

    /// <summary>When a folder of that name was begun; null: kvctl gives no such name.</summary>
    public static DateTimeOffset? TimeOf(string name) =>
        DateTimeOffset.TryParseExact(name, NameFormat, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal,
            out var time) ? time : null;

    public async Task<bool> IsWholeAsync(CancellationToken cancellationToken) =>
        await FindFileAsync(ManifestName, cancellationToken).ConfigureAwait(false) is not null;

    /// <inheritdoc cref="IBackupStorage.ClaimAsync"/>
    public Task<IAsyncDisposable> ClaimAsync(CancellationToken cancellationToken) =>
        storage.ClaimAsync(folder, cancellationToken);

    /// <exception cref="KvBackupException">It is missing.</exception>
    public async Task<byte[]> ReadFileAsync(string file, CancellationToken cancellationToken) =>
        await storage.ReadAsync(NameOf(file), cancellationToken).ConfigureAwait(false)
        ?? throw new KvBackupException(KvBackupError.Failed, $"{PathOf(file)} is missing");

    /// <summary>Writes a file that no manifest names yet; a backup that was stopped may have left one.</summary>
    public async Task WriteFileAsync(string file, ReadOnlyMemory<byte> content, CancellationToken cancellationToken)
    {
        await DeleteFileAsync(file, cancellationToken).ConfigureAwait(false);
        await storage.CreateAsync(NameOf(file), content, cancellationToken).ConfigureAwait(false);
    }

    public Task DeleteFileAsync(string file, CancellationToken cancellationToken) =>
        storage.DeleteAsync(NameOf(file), cancellationToken);

    /// <summary>Null: there is none, since the backup is whole.</summary>
    /// <exception cref="KvBackupException">It is damaged.</exception>
    public async Task<(BackupManifest Manifest, DateTimeOffset Written)?> ReadProgressAsync(
        CancellationToken cancellationToken) =>
        !await IsWholeAsync(cancellationToken).ConfigureAwait(false)
        && await FindFileAsync(ProgressName, cancellationToken).ConfigureAwait(false) is { } file
            ? (await ReadAsync(ProgressName, null, cancellationToken).ConfigureAwait(false), file.Written) : null;

    /// <param name="given">The user's key; null: only what an encrypted backup says openly is asked for.</param>
    /// <param name="cancellationToken">Stops it.</param>
    /// <exception cref="KvBackupException">It is damaged, of a newer format, or the key is another one.</exception>
    public Task<BackupManifest> ReadManifestAsync(byte[]? given, CancellationToken cancellationToken) =>
        ReadAsync(ManifestName, given, cancellationToken);

    public Task WriteProgressAsync(BackupManifest manifest, BackupKey? key, CancellationToken cancellationToken) =>
        storage.ReplaceAsync(NameOf(ProgressName), Seal(manifest, key), cancellationToken);

    /// <summary>From here on the backup is whole.</summary>
    public async Task FinishAsync(BackupManifest manifest, BackupKey? key, CancellationToken cancellationToken)
    {
        await storage.CreateAsync(NameOf(ManifestName), Seal(manifest, key), cancellationToken).ConfigureAwait(false);
        await DeleteFileAsync(ProgressName, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>The key of the backup's files; null: they are not encrypted.</summary>
    /// <exception cref="KvBackupException">No key is given, or another one.</exception>
    public BackupKey? Open(IManifest manifest, byte[]? given)
    {
        if (manifest.Key is null) return null;
        if (given is null) throw new KvBackupException(KvBackupError.InvalidArgument, $"{Path} is encrypted: give --key-file");
        return BackupKey.Open(manifest.Key, given)
            ?? throw new KvBackupException(KvBackupError.InvalidArgument, $"{Path} is encrypted with another key");
    }

    /// <summary>Removes the backup; the manifest first, so that what is left of it passes for none.</summary>
    public async Task DeleteAsync(CancellationToken cancellationToken)
    {
        await DeleteFileAsync(ManifestName, cancellationToken).ConfigureAwait(false);
        foreach (var file in (await storage.ListAsync(folder, cancellationToken).ConfigureAwait(false))?.Files ?? [])
            await DeleteFileAsync(file.Name, cancellationToken).ConfigureAwait(false);
    }

    private string NameOf(string file) => folder == "" ? file : $"{folder}/{file}";

    public Task<StoredFile?> FindFileAsync(string file, CancellationToken cancellationToken) =>
        storage.FindAsync(NameOf(file), cancellationToken);

    private static byte[] Seal(BackupManifest manifest, BackupKey? key) =>
        Seal(manifest, BackupJson.Default.BackupManifest, key);

    public static byte[] Seal<T>(T manifest, JsonTypeInfo<T> type, BackupKey? key)
    {
        var text = JsonSerializer.SerializeToUtf8Bytes(manifest, type);
        var seal = $",\"sha256\":\"{Convert.ToHexStringLower(SHA256.HashData(text))}\""
            + (key is null ? "}" : $",\"hmac\":\"{key.Sign(text)}\"}}");
        return [.. "{\"manifest\":"u8, .. text, .. Encoding.ASCII.GetBytes(seal)];
    }

    private Task<BackupManifest> ReadAsync(string name, byte[]? given, CancellationToken cancellationToken) =>
        ReadSealedAsync(name, BackupJson.Default.BackupManifest, given, cancellationToken);

    /// <exception cref="KvBackupException">It is damaged, of a newer format, or the key is another one.</exception>
    public async Task<T> ReadSealedAsync<T>(string name, JsonTypeInfo<T> type, byte[]? given,
        CancellationToken cancellationToken) where T : IManifest
    {
        var content = await ReadFileAsync(name, cancellationToken).ConfigureAwait(false);
        try
        {
            using var json = JsonDocument.Parse(content);
            var text = Encoding.UTF8.GetBytes(json.RootElement.GetProperty("manifest").GetRawText());
            if (json.RootElement.GetProperty("sha256").GetString() != Convert.ToHexStringLower(SHA256.HashData(text)))
                throw Damaged(name);
            // First, since a newer format may have other fields.
            var format = json.RootElement.GetProperty("manifest").GetProperty("format").GetInt32();
            if (format > BackupManifest.CurrentFormat)
                throw new KvBackupException(KvBackupError.Failed,
                    $"{PathOf(name)} has format {format}; this kvctl knows {BackupManifest.CurrentFormat}: "
                    + "take a newer one");
            var manifest = JsonSerializer.Deserialize(text, type) ?? throw Damaged(name);
            if (given is not null && Open(manifest, given) is { } key
                && json.RootElement.GetProperty("hmac").GetString() != key.Sign(text))
                throw Damaged(name);
            return manifest;
        }
        catch (Exception e) when (e is JsonException or KeyNotFoundException or InvalidOperationException
            or FormatException)
        {
            throw Damaged(name);
        }
    }

    private KvBackupException Damaged(string name) =>
        new(KvBackupError.Failed, $"{PathOf(name)} is damaged: it is not what was written");
}
