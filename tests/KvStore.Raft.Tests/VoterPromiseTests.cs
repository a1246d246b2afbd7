using KvStore.Raft.Tests.Network;

namespace KvStore.Raft.Tests;

/// <summary>The leader lease rests on the promises of the voters, whose settings may differ.</summary>
public sealed class VoterPromiseTests
{
    private readonly Bench _bench = new();
    private readonly ulong _round;

    public VoterPromiseTests()
    {
        _bench.Become(RaftRole.Leader);
        _bench.Step(_bench.Answer(MessageKind.AppendEntriesResponse, term: 1, from: 2, index: 1));
        _round = _bench.Tick(100).First(message => message.Kind == MessageKind.Heartbeat).Round;
    }

    private double LeaseMilliseconds =>
        Math.Max(0, (_bench.Node.LeaseView!.Value.Until - _bench.Now).TotalMilliseconds);

    [Theory]
    [InlineData(0, 0, 0)]
    [InlineData(200, 1, 190)]
    [InlineData(200, 20, 160)]
    [InlineData(4000, 5, 475)]
    public void The_shorter_timeout_and_the_greater_drift_apply(uint milliseconds, uint driftPercent, double lease)
    {
        Promise(from: 2, milliseconds, driftPercent);
        Assert.Equal(lease, LeaseMilliseconds);
    }

    [Fact]
    public void A_learner_counts_once_it_votes_and_a_joint_configuration_needs_both_majorities()
    {
        Change(new(ConfigurationChange.StepKind.AddLearner, new ReplicaId(4)));
        _bench.Step(_bench.Answer(MessageKind.AppendEntriesResponse, term: 1, from: 2, index: 2));
        Promise(from: 2, milliseconds: 100);
        Promise(from: 4, milliseconds: 400);
        Assert.Equal(95, LeaseMilliseconds);

        Change(new(ConfigurationChange.StepKind.AddVoter, new ReplicaId(4)),
            new ConfigurationChange.Step(ConfigurationChange.StepKind.Remove, new ReplicaId(3)));
        Assert.True(_bench.Node.Configuration.IsJoint);
        Assert.Equal(95, LeaseMilliseconds);
        Promise(from: 3, milliseconds: 500);
        Assert.Equal(380, LeaseMilliseconds);
    }

    [Fact]
    public void Heartbeats_are_frequent_enough_for_the_shortest_timeout()
    {
        Promise(from: 2, milliseconds: 60);
        Assert.DoesNotContain(_bench.Tick(29), message => message.Kind == MessageKind.Heartbeat);
        Assert.Contains(_bench.Tick(1), message => message.Kind == MessageKind.Heartbeat);
    }

    private void Change(ConfigurationChange.Step first, params ConfigurationChange.Step[] others)
    {
        var result = _bench.Node.ProposeConfigurationChange(new ConfigurationChange([first, .. others]), _bench.Now);
        Assert.Equal(ProposeStatus.Accepted, result.Status);
        _bench.Drain();
    }

    private void Promise(ulong from, uint milliseconds, uint driftPercent = 5) => _bench.Step(new RaftMessage
    {
        Kind = MessageKind.HeartbeatResponse, From = new ReplicaId(from), To = _bench.Replica.Id,
        Term = _bench.Node.Term, Round = _round, Promise = new(milliseconds * 1000, driftPercent * 10_000),
    });
}
