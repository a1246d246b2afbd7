using KvStore.Node.Apply;
using KvStore.Node.Checkpoints;
using KvStore.Node.Consensus;
using KvStore.Node.Disk;
using KvStore.Node.Replicas;
using KvStore.Node.Snapshots;
using KvStore.Node.Startup;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.Storage.Wal;
using Microsoft.Extensions.Logging;

namespace KvStore.Node.Membership;

/// <summary>
/// Takes a removed replica off its node: tombstone, end of its work, log and votes, files, in this order, each durable
/// before the next, so that a start in between goes on with it (<see cref="Recovery"/>).
/// </summary>
internal sealed class ReplicaRemoval(
    DataDirectory directory, BackgroundWorker background, MaintenanceQueue maintenance, SnapshotReceiver receiver,
    WalWriter wal, Func<GroupId, ReplicaApplier?> applierOf, Action<GroupReplica> gone, ILogger logger)
{
    /// <summary>From any thread.</summary>
    public void Begin(GroupReplica replica) => background.Post(() =>
    {
        if (directory.Removed.Has(replica.Id)) return;
        // A start that cannot read its state has to know whose tombstone this is.
        if (replica.StoppedReason is not null) directory.Name(replica.Group, replica.Id);
        directory.Removed.Add(replica.Group, replica.Id);
        NodeLog.ReplicaRemoved(logger, replica.Group, replica.Id);
        if (applierOf(replica.Group) is not { } applier)
        {
            ForgetUnreadable(replica);
            return;
        }
        // As for a switch to a snapshot: no checkpoint runs, and the store is in nobody's hands.
        maintenance.Install(applier, () => replica.ApplyWorker.Post(
            ApplyJob.Inspect(applier, Retire)));
    });

    /// <summary>Its files were damaged at the start, so that nothing of it runs.</summary>
    private void ForgetUnreadable(GroupReplica replica) => wal.Submit(
        new WalSubmission(replica.Loop)
        {
            Records = { WalRecord.Removed(replica.Group) },
            Written = () => background.Post(() =>
            {
                directory.Delete(replica.Group);
                gone(replica);
            }),
        });

    private static void Retire(ReplicaApplier applier)
    {
        applier.Retire();
        applier.Replica.Loop.Post(LoopInput.ForgetReplica(applier.Replica));
    }

    /// <summary>From the loop: the WAL holds nothing of it any more.</summary>
    public void Forgotten(GroupReplica replica) => background.Post(() =>
    {
        receiver.Forget(replica.Group);
        applierOf(replica.Group)!.Store.Dispose();
        directory.Delete(replica.Group);
        maintenance.Finished(null);
        gone(replica);
    });
}
