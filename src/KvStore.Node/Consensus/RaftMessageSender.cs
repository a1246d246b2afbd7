using KvStore.Node.Disk;
using KvStore.Node.Replicas;
using KvStore.Node.Transport;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Consensus;

/// <summary>
/// Encodes the Raft messages of one replica into the frames of a loop iteration, together with the node status that
/// travels on them.
/// </summary>
internal sealed class RaftMessageSender(GroupReplica replica, RaftNode raft, GroupTimeExchange times,
    WallClockStamps wallClocks, DowntimeExpiry downtime, DriverServices services)
{
    private readonly uint _inFlightBytesMax = (uint)services.Options.InFlightBytesMax;

    /// <summary>Whether the node has begun to shut down.</summary>
    public bool IsStopping { get; set; }

    public void Send(IReadOnlyList<RaftMessage> messages, LoopIteration iteration)
    {
        var (group, disk) = (replica.Group, services.Wal.Disk);
        for (var i = 0; i < messages.Count; i++)
        {
            var node = services.Addresses.NodeOf(group, messages[i].To);
            if (node == NodeId.None) continue;
            var kind = messages[i].Kind;
            var message = FrameCodec.Encode(group, messages[i]);
            times.Tell(message, kind, iteration.Now);
            wallClocks.Tell(message, kind);
            downtime.Tell(message);
            (message.DiskNearlyFull, message.DiskFull) = (disk != DiskLevel.Roomy, disk == DiskLevel.Full);
            (message.MemoryLevel, message.DeletableKeys) =
                ((uint)services.Memory.Level, DeletionAdmission.KeysFor(services.Memory.FreeBytes));
            if (kind == MessageKind.Heartbeat)
            {
                (message.LeaderCommit, message.FullNode) = (raft.Commit.Value, replica.FullNode.Value);
                message.GroupMemoryLevel = (uint)replica.GroupMemoryLevel;
            }
            if (kind == MessageKind.HeartbeatResponse)
            {
                message.PromiseUs = Math.Min(message.PromiseUs, services.PromiseLimit.Microseconds);
                // No leader may rely on a clock that the operator does not trust. The duration is still sent, because
                // the leader paces its heartbeats by it.
                if (!services.Options.LeaseReads) message.ClockDriftPpm = VoterPromise.UnboundedDrift;
                message.GroupsLed = (uint)services.Led.Count();
                message.CpuPercent = (uint)Math.Ceiling(100 * replica.Utilization.Cpu);
                message.DeclinesLeadership = IsStopping || replica.Corruption is not null || !replica.HasCaughtUp
                    || services.DeclinesLeadership(replica.Group);
                if (group == GroupId.Meta) message.ClusterVersion = ClusterVersions.Newest;
            }
            if (kind is MessageKind.HeartbeatResponse or MessageKind.AppendEntriesResponse)
                (message.InFlightBytesMax, message.TakesStatePieces) = (_inFlightBytesMax, true);
            iteration.Frames.Add(node, message);
        }
    }
}
