using KvStore.Node.Apply;
using KvStore.Node.Peer;
using KvStore.Node.Reads;
using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Transactions;

/// <summary>Runs <see cref="PartPreviews"/> on the apply workers of the groups that this node leads.</summary>
internal sealed class PreviewServer(ReplicaRegistry replicas, ReadPath reads, ITimeSource time)
{
    /// <summary>Previews a part on whatever state the leader has applied, which is enough for a prediction.</summary>
    public void Serve(PartPreview preview, Action<CommandResult, NodeError?> completed)
    {
        if (replicas.View.FindApplier(new GroupId(preview.GroupId)) is not { Replica: var replica } applier)
            completed(default, new(NodeErrorCode.NotLeader, $"this node has no replica of group {preview.GroupId}"));
        else if (!replica.View.IsLeader) completed(default, replica.NotLeaderError());
        else
            replica.ApplyWorker.Post(ApplyJob.Inspect(applier, inspected =>
            {
                if (replica.StoppedReason is not null) completed(default, replica.NotLeaderError());
                else RunConfined(preview, inspected.Machine, replica, completed);
            }));
    }

    public ValueTask<CommandResult> ServeLinearizableAsync(PartPreview preview) => reads.InspectAsync(
        new GroupId(preview.GroupId), ReadConsistency.Linearizable,
        (machine, replica) => Run(preview, machine, replica), CancellationToken.None);

    /// <summary>A preview changes nothing, so its unexpected exception fails only the request.</summary>
    private void RunConfined(PartPreview preview, GroupStateMachine machine, GroupReplica replica,
        Action<CommandResult, NodeError?> completed)
    {
        CommandResult result;
        try
        {
            result = Run(preview, machine, replica);
        }
        catch (Exception e) when (RequestFailures.IsConfined(e))
        {
            completed(default, reads.ErrorOf(e));
            return;
        }
        completed(result, null);
    }

    private CommandResult Run(PartPreview preview, GroupStateMachine machine, GroupReplica replica)
    {
        // A preview may fail, so it must not make the apply worker wait for another replica's copy of a record.
        if (replicas.View.FindApplier(replica.Group) is not { Store: var store } applier || applier.Replica != replica)
            return new CommandResult(CommandStatus.Aborted, default);

        var substitute = store.Substitute;
        store.Substitute = null;
        try
        {
            var now = Math.Max(machine.GroupTimeMicroseconds, replica.GroupTimeAt(time.Now));
            return machine.Previews.Preview(preview.Part, now, ClusterVersion);
        }
        catch (Exception failure) when (ReadFailures.Translate(replica, failure) is not null)
        {
            return new CommandResult(CommandStatus.Aborted, default);
        }
        finally
        {
            store.Substitute = substitute;
        }
    }

    /// <summary>This node proposes the previewed part only after it has applied the minimum version.</summary>
    private uint ClusterVersion => Math.Max(replicas.View.Map?.ClusterVersion ?? 0, ClusterVersions.Minimum);
}
