namespace KvStore.Jepsen.Disks;

/// <summary>
/// The storage for one node's data, with methods that inject disk faults. A fault that the disk does not support throws
/// <see cref="NotSupportedException"/>.
/// </summary>
internal interface INodeDisk : IAsyncDisposable
{
    string DataDirectory { get; }

    Task CreateAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Saves a copy of the data that would survive a power loss now. The node must be paused (SIGSTOP).
    /// </summary>
    Task CutPowerAsync();

    /// <summary>Replaces the disk with the saved copy. The node's process must have exited.</summary>
    Task RestoreAfterCutAsync();

    /// <summary>Uses up nearly all free space.</summary>
    Task FillAsync();

    /// <summary>Frees the space that <see cref="FillAsync"/> used up.</summary>
    Task DrainAsync();

    /// <summary>Blocks every write and sync until <see cref="ResumeAsync"/> is called.</summary>
    Task StallAsync();

    /// <summary>Unblocks the writes and syncs that <see cref="StallAsync"/> blocked.</summary>
    Task ResumeAsync();

    /// <summary>Makes writes of new blocks fail asynchronously, after the file system has accepted them.</summary>
    Task DieAsync();

    /// <summary>
    /// Repairs a failed disk, keeping the data that had reached it. The node's process must have exited.
    /// </summary>
    Task ReviveAsync();

    /// <summary>Removes any stall, which would prevent a process that uses the disk from exiting.</summary>
    Task ReleaseAsync();
}
