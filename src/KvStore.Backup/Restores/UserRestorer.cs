using KvStore.Client;
using KvStore.Client.Users;

namespace KvStore.Backup.Restores;

/// <summary>Restores users and roles. This comes last, because the users may lock the restoring client out.</summary>
internal static class UserRestorer
{
    /// <exception cref="KvBackupException">The backup has no users.</exception>
    public static async Task RunAloneAsync(IKvUsers users, RestoreSource source, CancellationToken cancellationToken)
    {
        var saved = await source.ReadUsersAsync(cancellationToken).ConfigureAwait(false);
        if (saved.Length == 0)
            throw new KvBackupException(KvBackupError.NotFound, $"{source.Folder.Path} has no users");
        await users.ImportAsync(saved, cancellationToken).ConfigureAwait(false);
    }

    /// <exception cref="KvBackupException">The import failed.</exception>
    public static async Task RunAfterKeysAsync(IKvUsers users, byte[] saved, CancellationToken cancellationToken)
    {
        try
        {
            await users.ImportAsync(saved, cancellationToken).ConfigureAwait(false);
        }
        catch (KvException e)
        {
            throw new KvBackupException(KvBackupError.Failed,
                $"all keys are restored, but not the users (run the restore again to add them): {e.Message}", e);
        }
    }
}
