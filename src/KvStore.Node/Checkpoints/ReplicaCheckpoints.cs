using KvStore.Node.Apply;
using KvStore.Node.Consensus;
using KvStore.Node.Memory;
using KvStore.Node.Replicas;
using KvStore.Node.Startup;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.Storage.Engine;
using KvStore.Storage.FileSystem;
using Microsoft.Extensions.Logging;

namespace KvStore.Node.Checkpoints;

/// <summary>Requests checkpoints for the WAL writer and handles the outcome of every checkpoint.</summary>
internal sealed class ReplicaCheckpoints(
    ReplicaRegistry registry, MaintenanceQueue maintenance, BackgroundWorker background, DataDirectory directory,
    ILogger logger)
{
    /// <summary>
    /// Requests a checkpoint of the group that pins the oldest WAL segment. Returns false if its replica has stopped.
    /// </summary>
    public bool TryRequest(GroupId group)
    {
        if (registry.View.Find(group) is { StoppedReason: not null } stopped)
        {
            NodeLogMessages.LogOfStopped(logger, group, stopped.Id);
            return false;
        }
        if (registry.View.FindApplier(group) is not { } applier) return true;
        applier.Checkpoint.RequireTruncation();
        maintenance.WantCheckpoint(applier);
        return true;
    }

    /// <summary>
    /// Handles the outcome of a checkpoint. After a success, the log may be truncated up to <paramref name="index"/>.
    /// <see cref="LogIndex.None"/> keeps the whole log.
    /// </summary>
    public void Completed(ReplicaApplier applier, LogIndex index, Exception? failure) =>
        background.Post(() => Handle(applier, index, failure));

    private void Handle(ReplicaApplier applier, LogIndex index, Exception? failure)
    {
        var replica = applier.Replica;
        switch (failure)
        {
            case null:
                if (index != LogIndex.None) replica.Loop.Post(LoopInput.Checkpointed(replica, index));
                maintenance.Checkpointed(applier);
                break;
            case DiskFullException:
                // The failed checkpoint wrote nothing. Keep the log and retry later, when there may be enough space.
                NodeLogMessages.CheckpointRefused(logger, replica.Group, failure.Message);
                maintenance.Refused(applier);
                break;
            case InsufficientMemoryException:
                MemoryLogMessages.CheckpointPostponed(logger, replica.Group);
                maintenance.Refused(applier);
                break;
            case RecordCorruptException corruption:
                replica.ReportCorruption(corruption);
                maintenance.Finished(applier);
                break;
            default:
                throw new IOException($"{directory.Group(replica.Group)}: a checkpoint failed", failure);
        }
    }
}
