using KvStore.Client;

namespace KvStore.Backup.Restores;

/// <summary>Restores users and roles, which must protect the keys from the moment that the first one arrives.</summary>
internal sealed class UserRestorer(IKvClient client)
{
    /// <summary>The first byte of an export that has only etcd users (see ExportedUsers in users.proto).</summary>
    private const byte OnlyEtcdUsers = 0x3A;

    /// <exception cref="KvBackupException">The backup has no users.</exception>
    public async Task RunAloneAsync(RestoreSource source, CancellationToken cancellationToken)
    {
        var saved = await source.ReadUsersAsync(cancellationToken).ConfigureAwait(false);
        if (saved.Length == 0)
            throw new KvBackupException(KvBackupError.NotFound, $"{source.Folder.Path} has no users");
        await client.Users.ImportAsync(saved, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Whether the users have to follow the keys. Without TLS, the restore cannot sign in to a keyspace that etcd users
    /// protect. Every client of such a cluster can back up its keys anyway.
    /// </summary>
    public async Task<bool> MustFollowKeysAsync(byte[] saved, CancellationToken cancellationToken)
    {
        if (saved is not [OnlyEtcdUsers, ..] || client.Cluster is not KvCluster cluster) return false;

        var status = await cluster.StatusOfAnyNodeAsync(cancellationToken).ConfigureAwait(false);
        return status.AcceptsPlaintextEtcdPasswords;
    }

    /// <exception cref="KvBackupException">The cluster has refused the users.</exception>
    public async Task ImportAsync(byte[] saved, CancellationToken cancellationToken)
    {
        try
        {
            await client.Users.ImportAsync(saved, cancellationToken).ConfigureAwait(false);
        }
        catch (KvException e) when (!e.IsTransient)
        {
            throw new KvBackupException(KvBackupError.Failed,
                $"the users cannot be restored: {e.Message.TrimEnd('.')}. Correct that and run the restore again, or "
                + "restore the keys without their protection (kvctl: --users without).", e);
        }
    }
}
