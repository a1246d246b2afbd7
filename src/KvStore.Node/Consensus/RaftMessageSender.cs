using KvStore.Node.Transport;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Consensus;

/// <summary>
/// Encodes the Raft messages of one replica into the frames of a loop iteration, together with the node status that
/// travels on them.
/// </summary>
internal sealed class RaftMessageSender(GroupId group, RaftNode raft, GroupTimes times, DriverServices services)
{
    public void Send(IReadOnlyList<RaftMessage> messages, LoopTurn turn)
    {
        for (var i = 0; i < messages.Count; i++)
        {
            var node = services.Addresses.NodeOf(group, messages[i].To);
            if (node == NodeId.None) continue;
            var kind = messages[i].Kind;
            var message = FrameCodec.Encode(group, messages[i]);
            times.Tell(message, kind, turn.Now);
            message.DiskNearlyFull = !services.Wal.HasRoom;
            if (kind == MessageKind.Heartbeat) message.LeaderCommit = raft.Commit.Value;
            if (kind == MessageKind.HeartbeatResponse)
            {
                message.GroupsLed = (uint)services.Led.Count();
                if (group == GroupId.Meta) message.ClusterVersion = ClusterVersions.Newest;
            }
            turn.Frames.Add(node, message);
        }
    }
}
