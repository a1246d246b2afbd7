using KvStore.Backup.Continuous;
using KvStore.Backup.Storage;

namespace KvStore.Backup.Standby;

/// <summary>The location of the continuous backup that a standby follows.</summary>
/// <param name="Storage">The backup location.</param>
/// <param name="UserKey">The user's encryption key, or null.</param>
internal sealed record FollowedBackup(IBackupStorage Storage, byte[]? UserKey)
{
    public string Path => Storage.PathOf("");

    public LogFolder LogOf(StandbyPosition position) => new(Storage, position.Log, UserKey);
}
