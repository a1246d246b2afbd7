using System.Security.Cryptography;
using KvStore.Backup.Clusters;
using KvStore.Backup.Progress;
using KvStore.Client;
using KvStore.Client.Locks;

namespace KvStore.Backup.Restores;

/// <summary>
/// The lock whose fencing token the writes of a restore carry. A write of a killed run can wait in a frozen node until
/// the next run has finished, and would then undo a client's change. Each run therefore takes the lock from the
/// previous one.
/// </summary>
internal sealed class RestoreLock(IBackupCluster cluster, RestoreTarget target, Notices notices)
{
    private const string Prefix = "kvstore.restore";
    private const int HashDigits = 32;

    private KvLock? _held;

    /// <summary>Null if the lock is not held, or the user may not use it.</summary>
    public KvFence? Fence => _held?.Fence;

    /// <summary>The target prefix is hashed, because it can be longer than the name of a lock.</summary>
    public string Name => target.IsWholeCluster ? Prefix
        : $"{Prefix}/{target.Into}/{Convert.ToHexStringLower(SHA256.HashData(target.As.Span))[..HashDigits]}";

    public async Task TakeOverAsync(CancellationToken cancellationToken)
    {
        try
        {
            _held = await cluster.TakeOverLockAsync(Name, cancellationToken).ConfigureAwait(false);
        }
        catch (KvPermissionDeniedException e) when (!target.IsWholeCluster)
        {
            notices.Inform($"the writes of this restore are not fenced: {e.Message}");
        }
    }

    /// <summary>Does nothing if the lock is not held.</summary>
    public Task ReleaseAsync() =>
        Interlocked.Exchange(ref _held, null) is { } held ? cluster.ReleaseLockAsync(held) : Task.CompletedTask;
}
