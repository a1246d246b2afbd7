using KvStore.Backup.Catalog;
using KvStore.Backup.ChangeFeed;
using KvStore.Backup.Clusters;
using KvStore.Backup.Concurrency;
using KvStore.Backup.Continuous;
using KvStore.Backup.Encryption;
using KvStore.Backup.Following;
using KvStore.Backup.Full;
using KvStore.Backup.Progress;
using KvStore.Backup.Restores;
using KvStore.Backup.Storage;
using KvStore.Client;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Backup;

/// <summary>
/// A backup location, which is a directory or a folder in an S3 bucket, and the operations on the backups in it.
/// </summary>
/// <remarks>
/// Operations may run concurrently. Each one throws <see cref="KvBackupException"/> if it is refused or finds a corrupt
/// file, <see cref="KvException"/> if a call to the cluster fails, and <see cref="IOException"/> or
/// <see cref="UnauthorizedAccessException"/> if the storage fails. The store never disposes a client.
/// </remarks>
public sealed class KvBackupStore : IDisposable
{
    private readonly IBackupStorage _storage;
    private readonly byte[]? _key;
    private readonly bool _guardsPlaintext;
    private readonly Notices _notices;
    private readonly TimeProvider _time = Ambient.Time;

    /// <summary>Opens a location without accessing it. The first backup creates a missing directory.</summary>
    /// <param name="location">
    /// A directory or <c>s3://BUCKET/FOLDER</c>. The folder of one backup (<see cref="KvBackupInfo.Path"/>) selects
    /// that backup for reading.
    /// </param>
    /// <param name="options">The encryption key, the logger and the source of S3 settings.</param>
    /// <exception cref="KvBackupException">The location, the key or an S3 setting is invalid.</exception>
    public KvBackupStore(string location, KvBackupStoreOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(location);
        options ??= new KvBackupStoreOptions();
        if (options.EncryptionKey is { Length: not BackupKey.Bytes } key)
            throw new KvBackupException(KvBackupError.InvalidArgument,
                $"the encryption key has {key.Length} bytes instead of {BackupKey.Bytes}");
        BackupLocation.Validate(location);
        _key = options.EncryptionKey?.ToArray();
        _guardsPlaintext = _key is null && !options.AllowPlaintext;
        _notices = BackupLogMessages.ToNotices(options.Logger ?? NullLogger.Instance);
        _storage = options.Storage ?? BackupStorage.At(location, options.S3Settings, _notices.Warn);
    }

    /// <summary>
    /// Takes a full backup while the cluster serves requests. Each range is a consistent snapshot. A backup with the
    /// same keyspaces that was interrupted less than an hour ago is resumed.
    /// </summary>
    /// <exception cref="KvBackupException">
    /// A keyspace does not exist, an empty or rebuilt cluster would hide the backups of its predecessor, or the backup
    /// needs a key (see <see cref="KvBackupStoreOptions.AllowPlaintext"/>).
    /// </exception>
    public async Task<KvBackupInfo> CreateBackupAsync(IKvClient client, KvBackupOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        options ??= new KvBackupOptions();
        options.Validate();
        var writer = new FullBackupWriter(new ConnectedCluster(client), _storage, _key, options, _time, _notices);
        if (_guardsPlaintext)
            await new PlaintextGuard(client, _storage, _time).CheckAsync(cancellationToken).ConfigureAwait(false);

        return (await writer.CreateAsync(cancellationToken).ConfigureAwait(false)).ToInfo();
    }

    /// <summary>
    /// Runs a continuous backup for point-in-time recovery: it stores every write and takes periodic full backups until
    /// it is cancelled. Transient failures after the start are logged and retried. After a cancellation or a crash, the
    /// cluster retains new writes until <see cref="StopContinuousBackupAsync"/> is called, so that the next run
    /// continues without a gap.
    /// </summary>
    /// <exception cref="OperationCanceledException">The token was cancelled, which is the normal way to
    /// stop.</exception>
    /// <exception cref="KvBackupException">
    /// The location belongs to another cluster, is in use, or holds a log with other keyspaces or another key, or the
    /// backup needs a key (see <see cref="KvBackupStoreOptions.AllowPlaintext"/>).
    /// </exception>
    public async Task RunContinuousBackupAsync(IKvClient client, KvContinuousBackupOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        options ??= new KvContinuousBackupOptions();
        options.Validate();
        await using var backup =
            new ContinuousBackup(new ConnectedCluster(client), _storage, _key, options, _time, _notices);
        List<Func<CancellationToken, Task>> tasks = [backup.RunAsync];
        if (_guardsPlaintext)
        {
            var guard = new PlaintextGuard(client, _storage, _time);
            await guard.CheckAsync(cancellationToken).ConfigureAwait(false);
            tasks.Add(guard.WatchAsync);
        }

        await ParallelLoop.RunAsync(tasks, tasks.Count, static (run, stop) => run(stop), cancellationToken)
            .ConfigureAwait(false);
    }

    /// <summary>
    /// Ends the continuous backup of this location permanently by releasing its retention hold. The files remain.
    /// </summary>
    /// <exception cref="KvBackupException">The cluster has no retention hold for this location.</exception>
    public async Task StopContinuousBackupAsync(IKvClient client, CancellationToken cancellationToken = default)
    {
        var name = await RetentionHoldName.FindAsync(_storage, cancellationToken).ConfigureAwait(false);
        var last = (await LogCatalog.ReadAsync(_storage, [], cancellationToken).ConfigureAwait(false)).Newest?.Last;
        var keyspaces = last is { AllKeyspaces: false, Definitions: { IsComplete: false } set } ? set.Live : [];
        await ReleaseAsync(client, name, keyspaces.ConvertAll(keyspace => keyspace.Name), cancellationToken)
            .ConfigureAwait(false);
    }

    /// <summary>Ends a continuous backup whose location is no longer accessible.</summary>
    /// <param name="client">A client of the cluster.</param>
    /// <param name="name">The name of the continuous backup: the label <c>backup</c> of the nodes' metrics.</param>
    /// <param name="cancellationToken">Cancels the operation.</param>
    /// <exception cref="KvBackupException">The cluster has no retention hold with that name.</exception>
    public static Task ReleaseRetentionHoldAsync(IKvClient client, string name,
        CancellationToken cancellationToken = default) => ReleaseAsync(client, name, [], cancellationToken);

    private static async Task ReleaseAsync(IKvClient client, string name, List<string> keyspaces,
        CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(client);
        var history = client.Cluster.History;
        if (!await history.ReleaseInKeyspacesAsync(name, keyspaces, cancellationToken).ConfigureAwait(false))
            throw new KvBackupException(KvBackupError.NotFound,
                $"the cluster has no retention hold for a continuous backup named '{name}'");
    }

    /// <summary>
    /// Lists the full backups: first those with unreadable manifests, then the others from oldest to newest. Listing
    /// needs no encryption key.
    /// </summary>
    /// <exception cref="KvBackupException">The location does not exist.</exception>
    public async Task<IReadOnlyList<KvBackupInfo>> ListBackupsAsync(CancellationToken cancellationToken = default)
    {
        var catalog = await BackupCatalog.ReadAsync(_storage, cancellationToken).ConfigureAwait(false);
        catalog.RequireLocation();
        return await BackupListing.CreateAsync(catalog, _notices, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Describes the newest finished full backup, and checks the encryption key if there is one.</summary>
    /// <exception cref="KvBackupException">There is no finished backup, or the key is wrong.</exception>
    public async Task<KvBackupInfo> GetNewestBackupAsync(CancellationToken cancellationToken = default)
    {
        var catalog = await BackupCatalog.ReadAsync(_storage, cancellationToken).ConfigureAwait(false);
        var newest = catalog.RequireNewest();
        catalog.WarnOfUnreadable(_notices);
        await newest.Folder.ReadManifestAsync(_key, cancellationToken).ConfigureAwait(false);
        newest.WarnIfPartial(_notices);
        return newest.ToInfo();
    }

    /// <summary>Lists the periods that point-in-time recovery can restore, oldest first.</summary>
    /// <exception cref="KvBackupException">The location does not exist.</exception>
    public async Task<IReadOnlyList<KvRecoveryWindow>> ListRecoveryWindowsAsync(
        CancellationToken cancellationToken = default)
    {
        var catalog = await BackupCatalog.ReadAsync(_storage, _key, cancellationToken).ConfigureAwait(false);
        catalog.RequireLocation();
        return await BackupListing.ListWindowsAsync(_storage, catalog, _key, _notices, cancellationToken)
            .ConfigureAwait(false);
    }

    /// <summary>
    /// Reads the changes to a keyspace or prefix from the continuous backup, without contacting the cluster. A consumer
    /// that commits each checkpoint together with the events before it applies every change exactly once.
    /// </summary>
    /// <exception cref="KvBackupException">
    /// The backup does not have the keyspace or the time, the key is wrong, a file is corrupt, or a standby has
    /// replaced the cluster. With <see cref="KvBackupError.PositionLost"/>, the feed cannot continue without skipping
    /// changes.
    /// </exception>
    public IAsyncEnumerable<KvChangeFeedBatch> ReadChangeFeedAsync(KvChangeFeedOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        options ??= new KvChangeFeedOptions();
        options.Validate();
        return new ChangeFeedReader(ToFollowed(), options, _time, _notices).ReadAsync(cancellationToken);
    }

    /// <summary>
    /// Verifies all manifests, the newest full backup, all logs, and the full backups that the logs build on. Without
    /// the encryption key, only the checksums of encrypted files are verified.
    /// </summary>
    /// <returns>The newest full backup.</returns>
    /// <exception cref="KvBackupException">A file is missing or corrupt. The message names it.</exception>
    public async Task<KvBackupInfo> VerifyAsync(CancellationToken cancellationToken = default)
    {
        var newest = await BackupVerifier.RunAsync(_storage, _key, cancellationToken).ConfigureAwait(false);
        newest.WarnIfPartial(_notices);
        return newest.ToInfo();
    }

    /// <summary>
    /// Deletes old full backups and the log segments that only they needed. The retention period of a continuous backup
    /// is always honored. Backups with a corrupt manifest and renamed backups are never deleted.
    /// </summary>
    /// <returns>The names of the deleted backups and logs, or of those that a dry run would delete.</returns>
    public async Task<IReadOnlyList<string>> PruneAsync(KvPruneOptions options,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(options);
        options.Validate();
        return await new Pruner(_storage, options, _time.GetUtcNow(), _notices) { UserKey = _key }
            .RunAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Restores the newest backup, or a recovery point, into an empty cluster or under an empty prefix. All
    /// checksums are verified before the first write. Repeating a failed restore resumes it. From cluster version 10
    /// on, a whole cluster refuses the writes of clients until its restore has finished.
    /// </summary>
    /// <exception cref="KvBackupException">
    /// No backup matches, the choice needs <see cref="KvRestoreOptions.Backup"/>, the key is wrong, a needed file is
    /// corrupt, the target is not empty, or a write failed. With <see cref="KvBackupError.Conflict"/>, the restore has
    /// finished, but some keys conflict with other data. With <see cref="KvBackupError.NothingRestored"/>, the backup
    /// has none of the selected keys.
    /// </exception>
    public async Task<KvRestoreResult> RestoreAsync(IKvClient client, KvRestoreOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        var cluster = new ConnectedCluster(client);
        options ??= new KvRestoreOptions();
        if (options is { Prefix: not null, Users: KvRestoreUsers.Only })
            throw new ArgumentException("The restore of a prefix cannot restore users.", nameof(options));
        var target = options.Prefix is not { } part ? RestoreTarget.WholeCluster
            : new RestoreTarget(part.Keyspace, part.Prefix, part.TargetKeyspace ?? part.Keyspace,
                part.TargetPrefix ?? part.Prefix);
        target = target with { SkipsExpired = options.SkipExpired, Backup = options.Backup };
        if (!target.IsWholeCluster)
        {
            var map = await cluster.MapAsync(cancellationToken).ConfigureAwait(false);
            target = target with { ClusterId = map.ClusterId };
        }

        var source =
            await RestoreSourceSelector.SelectAsync(_storage, target, options.RecoveryPoint?.ToUnixTimeSeconds(), _key,
                _time.GetUtcNow(), _notices, cancellationToken).ConfigureAwait(false);
        if (options.Users == KvRestoreUsers.Only)
        {
            _notices.Inform($"restoring the users of {source.Describe()}");
            await new UserRestorer(client).RunAloneAsync(source, cancellationToken).ConfigureAwait(false);
            return source.ToResult(0);
        }

        var result = await new Restorer(cluster, target, _time, _notices)
        {
            Keyspaces = new KeyspaceRestorer(client, target, _time, _notices),
            Users = target.IsWholeCluster && options.Users != KvRestoreUsers.Without ? new UserRestorer(client) : null,
        }.RunAsync(source, options.Progress, cancellationToken).ConfigureAwait(false);

        if (result is { Keys: 0, ExpiredKeys: 0 })
            await RequireOtherContentAsync(source, target, cancellationToken).ConfigureAwait(false);
        return result;
    }

    /// <summary>Closes the connections to the object store, if there are any.</summary>
    public void Dispose() => _storage.Dispose();

    internal FollowedBackup ToFollowed() => new(_storage, _key);

    /// <summary>Fails a restore that has found no key, unless it has restored a cluster's keyspaces or users.</summary>
    private async Task RequireOtherContentAsync(RestoreSource source, RestoreTarget target,
        CancellationToken cancellationToken)
    {
        var hasOtherContent = target.IsWholeCluster
            && (source.Keyspaces.Exists(keyspace =>
                    keyspace.Definition is { Id: > 0 } or { Indexes: [_, ..] } or { SpreadPrefixes: [_, ..] })
                || await source.ReadUsersAsync(cancellationToken).ConfigureAwait(false) is [_, ..]);
        if (hasOtherContent)
        {
            _notices.Warn("no keys were restored: the backup has none");
            return;
        }

        var selection = target.IsWholeCluster ? "" : $" that begin with '{target.Prefix}' in '{target.Keyspace}'";
        throw new KvBackupException(KvBackupError.NothingRestored,
            $"no keys were restored: the backup has none{selection}. If they were deleted or lost before it was saved, "
            + "choose an earlier recovery point (kvctl: --at, see kvctl backup show) or an earlier backup (kvctl: "
            + "--backup, see kvctl backup list).");
    }
}
