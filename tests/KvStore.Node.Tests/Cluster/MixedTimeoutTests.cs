using KvStore.Node.Consensus;
using KvStore.Node.Startup;
using KvStore.Simulation.MemoryStorage;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Ranges;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Node.Tests.Cluster;

/// <summary>Reads stay linearizable while the nodes have different election timeouts or releases.</summary>
public sealed class MixedTimeoutTests : IDisposable
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1), Usual = Second / 2, Raised = 4 * Second;

    private readonly VirtualCluster _cluster = new(seed: 1) { Configure = VirtualCluster.WithLeaseReads };
    private RangeDescriptor _range = null!;

    private VirtualNode Leader => _cluster.Nodes[0];
    private IEnumerable<VirtualNode> Voters => _cluster.Nodes.Skip(1);

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void A_leader_with_raised_timeouts_serves_no_stale_read()
    {
        Start(voters: Usual);
        Assert.True(ReadsAlone());

        IsolateLeader();
        Overwrite();

        Assert.False(ReadsAlone());
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(2, false)]
    [InlineData(1, true)]
    public void Voters_that_restart_with_lower_timeouts_keep_their_promises(int restarts, bool isFileCorrupt)
    {
        Start(voters: Raised);
        IsolateLeader();
        for (var i = 0; i < restarts; i++)
        {
            RestartVoters(voter =>
            {
                if (isFileCorrupt) DurableFile.Write(voter.Disk, DirectoryOf(voter), "PROMISE", "corrupt"u8);
            });
            _cluster.RunFor(Usual);
        }
        Assert.True(ReadsAlone());

        Overwrite();

        Assert.False(ReadsAlone());
    }

    [Fact]
    public void Lowered_timeouts_apply_to_later_restarts()
    {
        Start(voters: Raised);
        IsolateLeader();
        RestartVoters();
        Overwrite();
        _cluster.RunFor(Second);

        RestartVoters();

        _cluster.RunUntil(() => Voters.Any(voter => voter.Node.Leads(_range.Group)), Raised / 2);
    }

    [Fact]
    public void Beside_voters_of_an_earlier_release_every_read_asks_a_quorum()
    {
        _cluster.Network.Filter = (_, _, frame) =>
        {
            foreach (var message in frame.Messages) (message.PromiseUs, message.ClockDriftPpm) = (0, 0);
            return true;
        };
        Start(voters: Usual);

        Assert.False(ReadsAlone());
        Assert.Equal("red", _cluster.Get("apple", at: Leader));
        Assert.Equal("red", _cluster.Get("apple", ReadConsistency.Follower, at: Voters.First()));
    }

    [Fact]
    public void No_leader_relies_on_the_clocks_of_voters_without_lease_reads()
    {
        _cluster.Configure = options => options with { LeaseReads = options.Id == Leader.Id };
        Start(voters: Usual);

        Assert.False(ReadsAlone());
        Assert.Equal("red", _cluster.Get("apple", at: Leader));
    }

    [Fact]
    public void Without_lease_reads_a_leader_still_sends_heartbeats_often_enough_for_its_voters()
    {
        var slow = 1.2 * Second;
        _cluster.Configure = options => options.Id == Leader.Id ? options with { HeartbeatInterval = slow } : options;
        Start(voters: Usual);
        var term = _cluster.StatusOf(Leader, _range.Group).Term;

        _cluster.RunFor(10 * Second);

        Assert.Equal(term, _cluster.StatusOf(Leader, _range.Group).Term);
    }

    [Fact]
    public void A_node_that_cannot_store_a_longer_promise_sends_the_stored_one()
    {
        Start(voters: Usual);
        var options = _cluster.OptionsOf(Leader.Id) with { ElectionTimeoutMin = Raised };
        var disk = new MemoryFileSystem();
        using var directory = DataDirectory.Open(options, disk, new SeededRandom(1));
        disk.CapacityBytes = disk.UsedBytes;
        Assert.Equal(Usual, PromiseAfterStart());

        disk.CapacityBytes += 1 << 20;
        Assert.Equal(Raised, PromiseAfterStart());

        TimeSpan PromiseAfterStart() => TimeSpan.FromMicroseconds(
            new PromiseLimit(options, directory, disk, default, NullLogger.Instance).Microseconds);
    }

    private void Start(TimeSpan voters)
    {
        foreach (var node in _cluster.Nodes) Start(node, node == Leader ? Raised : voters);
        _cluster.WaitUntilReady();
        _cluster.PutUntilAcknowledged("apple", "red");
        _range = _cluster.RangeOf("apple");
        if (_cluster.WaitForLeaderOf(_range.Group) is var first && first != Leader)
            Assert.True(first.Node.TransferLeadership(_range.Group, Leader.Id));
        _cluster.RunUntil(() => Leader.Node.Leads(_range.Group), Raised);
        _cluster.RunFor(Usual);
        Assert.True(Leader.Node.Leads(_range.Group));
    }

    private static void Start(VirtualNode node, TimeSpan timeout)
    {
        node.Configure = options => options with { ElectionTimeoutMin = timeout, ElectionTimeoutMax = 2 * timeout };
        node.Start();
    }

    private void RestartVoters(Action<VirtualNode>? whileDown = null)
    {
        foreach (var voter in Voters)
        {
            voter.Crash();
            whileDown?.Invoke(voter);
            Start(voter, Usual);
        }
    }

    private string DirectoryOf(VirtualNode node) => _cluster.OptionsOf(node.Id).DataDirectory;

    private void IsolateLeader() => _cluster.Network.Isolate(Leader.Id, _cluster.Nodes.Select(node => node.Id));

    private void Overwrite()
    {
        _cluster.RunUntil(() => Voters.Any(voter => voter.Node.Leads(_range.Group)), 15 * Second);
        _cluster.PutUntilAcknowledged("apple", "green");
    }

    /// <summary>A lease read completes synchronously, without any message to other nodes.</summary>
    private bool ReadsAlone() => Leader.Node.Reads.GetAsync(
        new GetQuery(new RangeRoute(_range.Id, _range.Epoch), "apple"u8.ToArray(), ReadConsistency.Linearizable,
            default, null), CancellationToken.None).IsCompletedSuccessfully;
}
