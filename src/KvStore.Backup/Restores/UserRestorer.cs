using KvStore.Client;
using KvStore.Client.Users;

namespace KvStore.Backup.Restores;

/// <summary>Restores users and roles. This comes last, because the users may lock the restoring client out.</summary>
internal static class UserRestorer
{
    /// <exception cref="KvBackupException">The requested users do not exist, or the import failed.</exception>
    public static async Task RunAsync(IKvUsers users, RestoreSource source, KvRestoreUsers requested,
        CancellationToken cancellationToken)
    {
        var saved = await source.ReadUsersAsync(cancellationToken).ConfigureAwait(false);
        if (saved.Length == 0 && requested == KvRestoreUsers.Only)
            throw new KvBackupException(KvBackupError.NotFound, $"{source.Folder.Path} has no users");
        try
        {
            if (saved.Length > 0) await users.ImportAsync(saved, cancellationToken).ConfigureAwait(false);
        }
        catch (KvException e) when (requested == KvRestoreUsers.With)
        {
            throw new KvBackupException(KvBackupError.Failed,
                $"all keys are restored, but not the users (kvctl: repeat with --users only): {e.Message}", e);
        }
    }
}
