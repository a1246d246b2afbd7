using System.Text;
using KvStore.Node.Calls;
using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;

namespace KvStore.Node.Tests.Cluster;

/// <summary>
/// A node that cannot serve a request fails it after about two election timeouts, regardless of the request's deadline,
/// and reports that the request had no effect.
/// </summary>
public sealed class TimeLimitTests : IDisposable
{
    /// <summary>
    /// Covers two elections of at most one second each, and the preceding wait for responses to a heartbeat round.
    /// </summary>
    private static readonly TimeSpan TimeLimit = TimeSpan.FromSeconds(3.5);

    private readonly VirtualCluster _cluster = VirtualCluster.Started(1);
    private readonly KvStore.StateMachine.Placement.RangeDescriptor _range;
    private readonly VirtualNode _leader, _follower;

    public TimeLimitTests()
    {
        _cluster.Put("apple", "red");
        _range = _cluster.RangeOf("apple");
        _leader = _cluster.WaitForLeaderOf(_range.Group);
        _follower = _cluster.Nodes.First(node => node != _leader);
    }

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void A_follower_whose_leader_does_not_hear_it_refuses_reads()
    {
        _cluster.Network.Cut(_follower.Id, _leader.Id);
        Assert.Equal(NodeErrorCode.Unavailable, RefusalOf(Read(_follower, ReadConsistency.Follower)).Code);
        Assert.Equal(_leader.Id, _follower.Node.LeaderOf(_range.Group));
    }

    [Fact]
    public void A_follower_that_gets_no_entries_refuses_reads()
    {
        _cluster.Network.Filter = (_, to, frame) => to != _follower.Id
            || frame.Messages.All(message => message.Entries.Count == 0);
        _cluster.Put("apple", "green");
        Assert.Contains("is behind", RefusalOf(Read(_follower, ReadConsistency.Follower)).Message,
            StringComparison.Ordinal);
    }

    [Fact]
    public void Reads_end_when_the_others_are_gone()
    {
        _cluster.Network.Isolate(_leader.Id, _cluster.Nodes.Select(node => node.Id));
        Assert.False(RefusalOf(Read(_leader, ReadConsistency.Quorum)).OutcomeUnknown);
    }

    [Fact]
    public void Calls_to_a_group_without_a_leader_are_refused_and_nothing_was_proposed()
    {
        _cluster.Network.Isolate(_follower.Id, _cluster.Nodes.Select(node => node.Id));
        _cluster.RunUntil(() => _follower.Node.LeaderOf(_range.Group) == NodeId.None, TimeSpan.FromSeconds(5));
        var errors = new List<NodeError?>();
        var deadline = _follower.Clock.Now + TimeSpan.FromMinutes(10);
        var grant = new GroupCommand { GrantLease = new GrantLease { TimeToLiveUs = 10_000_000 } };
        foreach (var retry in Enum.GetValues<CallRetry>())
            _follower.Node.Writes.Propose(_range.Group, grant, deadline, retry, (_, _, error) => errors.Add(error));
        _follower.Node.Locks.Release("job", 1, deadline, (_, error) => errors.Add(error));
        _cluster.RunFor(TimeLimit);
        Assert.Equal(3, errors.Count);
        Assert.All(errors,
            error => Assert.Equal((NodeErrorCode.Unavailable, false), (error!.Code, error.OutcomeUnknown)));
    }

    private Task<GetAnswer> Read(VirtualNode node, ReadConsistency consistency) =>
        node.Node.Reads.GetAsync(
            new GetQuery(new RangeRoute(_range.Id, _range.Epoch), Encoding.UTF8.GetBytes("apple"), consistency, default,
                null), CancellationToken.None).AsTask();

    private NodeError RefusalOf(Task read)
    {
        _cluster.RunFor(TimeLimit);
        return Assert.IsType<NodeException>(read.Exception?.InnerException).Error;
    }
}
