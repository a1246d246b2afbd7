using KvStore.Node.Peer;
using KvStore.Node.Tests.HandOffs;
using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.IndexedWrites.Accounts;

namespace KvStore.Node.Tests.IndexedWrites;

/// <summary>
/// At cluster version 8, a coordinator confirms the locks of a query. The former leader of the index still awaits the
/// result of the Prepare that took those locks, and does not know that the index has been dropped since.
/// </summary>
public sealed class DeposedParticipantTests : IDisposable
{
    private const int Coordinator = 0, FormerLeader = 1, NewLeader = 2;

    private static readonly TimeSpan Suspension = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan RoundTrips = TimeSpan.FromMilliseconds(20);

    private readonly IndexedCluster _cluster = QueryValidationTests.Start(version: 8);

    private VirtualCluster World => _cluster.World;

    private GroupId Queried => _cluster.RangeOf("m").Group;

    private GroupId Distant => _cluster.RangeOf("z").Group;

    [Fact]
    public void A_former_leader_cannot_confirm_the_locks_of_a_dropped_index()
    {
        _cluster.Move(_cluster.Email, Queried, from: []);
        _cluster.Move(_cluster.Tag, Distant, from: []);
        var transaction = PutIfUnchanged(_cluster.Email, "acct/1", User("ann", "admin"));
        var rival = PutIfUnchanged(_cluster.Tag, "acct/2", User("bob", "admin"));
        var waiting = SendAndDeposeLeader(transaction);

        _cluster.ChangeMap(new() { DropKeyspace = new() { KeyspaceId = _cluster.Email.Value } });
        Assert.True(_cluster.Send(rival).Response().Succeeded);
        ResumeWithFormerLeader();

        Assert.False(World.Run(waiting)[0].Response().Succeeded);
    }

    public void Dispose() => _cluster.Dispose();

    private Command PutIfUnchanged(KeyspaceId index, string key, string value) =>
        Txn.Command(Txn.If(QueryValidationTests.Unchanged(_cluster, index), [Txn.Put(key, value)], []));

    /// <summary>Returns when the transaction has locked its query, and waits for the distant group.</summary>
    private Task<IReadOnlyList<CommandResult>> SendAndDeposeLeader(Command transaction)
    {
        foreach (var group in World.Map.Groups) _cluster.Lead(group.Id, Coordinator);
        _cluster.Lead(Queried, FormerLeader);
        _cluster.Lead(Distant, NewLeader);

        AttemptRecord? held = null;
        _cluster.Drop(command => command.PreparePart is { } part && part.KeyspaceId == _cluster.Tag.Value
            && part.Attempt.Equals(held ??= part.Attempt));
        DiscardRaftMessagesToFormerLeader();

        var batch = VirtualBatch.Of(_cluster.Records, World.Clock.Now + MovingCluster.Enough, null, transaction);
        World.Nodes[Coordinator].Node.Writes.Propose(batch);
        World.RunFor(RoundTrips);
        World.Nodes[FormerLeader].Suspend(Suspension);

        World.RunUntil(() => held is not null, MovingCluster.Enough);
        _cluster.Lead(Queried, NewLeader);
        return batch.Done;
    }

    private void DiscardRaftMessagesToFormerLeader() => World.Network.Filter = (_, to, frame) =>
    {
        if (to != World.Nodes[FormerLeader].Id) return true;

        foreach (var message in frame.Messages.Where(each => each.GroupId == Queried.Value).ToList())
            frame.Messages.Remove(message);
        return true;
    };

    /// <summary>Sends the queried group's calls to its former leader, as a node without a replica may.</summary>
    private void ResumeWithFormerLeader()
    {
        var diverted = new Queue<GroupCall>();
        World.Network.Sent = (from, to, frame) =>
        {
            if (from != World.Nodes[Coordinator].Id) return;

            foreach (var call in frame.Calls.Where(each => each.GroupId == Queried.Value).ToList())
            {
                frame.Calls.Remove(call);
                diverted.Enqueue(call);
            }
            while (to == World.Nodes[FormerLeader].Id && diverted.TryDequeue(out var call)) frame.Calls.Add(call);
        };

        World.RunUntil(() => !World.Nodes[FormerLeader].IsFrozen, MovingCluster.Enough);
        World.RunFor(RoundTrips);
        World.Network.Sent = null;
        World.Network.Filter = null;
    }
}
