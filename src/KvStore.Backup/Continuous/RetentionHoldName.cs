using System.Security.Cryptography;
using System.Text;
using KvStore.Backup.Catalog;
using KvStore.Backup.Storage;

namespace KvStore.Backup.Continuous;

/// <summary>The name under which a cluster retains history for the continuous backup of a location.</summary>
internal static class RetentionHoldName
{
    /// <summary>
    /// Returns the name of the location's retention hold. The name stored in the newest log is preferred to one derived
    /// from the location, so that the name stays the same if the files are moved.
    /// </summary>
    public static async Task<string> FindAsync(IBackupStorage storage, CancellationToken cancellationToken) =>
        (await LogCatalog.ReadAsync(storage, [], cancellationToken).ConfigureAwait(false)).Newest?.Last.Name
        ?? Derive(storage);

    /// <summary>
    /// Derives a name from the location. The name is stable across restarts, so a run that crashes before its first
    /// write does not leak a retention hold.
    /// </summary>
    public static string Derive(IBackupStorage storage)
    {
        var location = storage.PathOf("");
        if (storage is DirectoryStorage) location = $"{Environment.MachineName}:{Path.GetFullPath(location)}";
        var word = string.Concat(Path.GetFileName(location.TrimEnd('/')).Where(char.IsAsciiLetterOrDigit).Take(32));
        if (storage is S3Storage { Endpoint: { } endpoint }) location = $"{endpoint.AbsoluteUri} {location}";
        var hash = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(location)), 0, 4);
        return word == "" ? hash : $"{word}-{hash}";
    }
}
