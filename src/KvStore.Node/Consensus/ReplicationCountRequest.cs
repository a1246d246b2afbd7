using Google.Protobuf;
using KvStore.Node.Peer;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Commands;

namespace KvStore.Node.Consensus;

/// <summary>
/// Asks a group's leader how many voters have stored a committed entry. The query runs on the group's loop, which owns
/// the followers' progress, and proposes nothing.
/// </summary>
/// <param name="index">The index of the entry.</param>
/// <param name="completed">Called once, with a <see cref="CopyCount"/> as the response, or with an error.</param>
internal sealed class ReplicationCountRequest(LogIndex index, Action<CommandResult, NodeError?> completed)
{
    /// <summary>A voter that has not answered for this long is not expected to store the entry soon.</summary>
    private static readonly TimeSpan UnresponsiveAfter = TimeSpan.FromSeconds(3);

    public void Fail(NodeError error) => completed(default, error);

    public void Run(GroupReplica replica, RaftNode raft, FollowerProgress followers, Func<ReplicaId, NodeId> nodeOf,
        MonotonicTime now)
    {
        // Answer only as a leader that knows that the entry is committed. Otherwise this replica may have been deposed,
        // and may have a different entry at that index.
        if (raft.Role != RaftRole.Leader || raft.Commit < index)
        {
            Fail(replica.NotLeaderError());
            return;
        }
        var count = new CopyCount();
        foreach (var voter in raft.Configuration.Voters)
        {
            var isLeader = voter == replica.Id;
            if ((isLeader ? replica.Durable : followers.Of(voter)) >= index) count.Copies++;
            else if (isLeader || followers.SilenceOf(voter, now) < UnresponsiveAfter)
                count.LaggingNodes.Add(nodeOf(voter).Value);
            else count.UnresponsiveNodes.Add(nodeOf(voter).Value);
        }
        completed(
            new CommandResult(CommandStatus.Ok, default) { Succeeded = true, Response = count.ToByteArray() }, null);
    }
}
