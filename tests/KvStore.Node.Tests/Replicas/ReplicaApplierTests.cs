using Google.Protobuf;
using KvStore.Node.Apply;
using KvStore.Node.Consensus;
using KvStore.Node.Replicas;
using KvStore.Node.Tests.StateMachine;
using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.Node.Time;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Node.Tests.Replicas;

/// <summary>Runs jobs in orders that only rare races between workers produce. No worker runs in these tests.</summary>
public sealed class ReplicaApplierTests : IDisposable
{
    private readonly GroupHarness _group = GroupHarness.WithRange(out _);
    private readonly ReplicaApplier _applier;
    private readonly List<Exception?> _checkpoints = [];
    private readonly StoppedTime _time = new();
    private Func<bool> _hasRoom = () => true;

    public ReplicaApplierTests()
    {
        var failure = new NodeFailure(NullLogger.Instance);
        var options = new NodeOptions { Id = new NodeId(1), DataDirectory = "/data", Founders = [], Token = "token" };
        var replica = new GroupReplica(new GroupId(1), new ReplicaId(1),
            new ReplicaLoop(0, null!, null!, null!, options.HeartbeatInterval, failure),
            new ApplyWorker(0, failure),
            new ReplicaView(RaftRole.Follower, new Term(1), NodeId.None, Configuration.Empty), _group.Machine);
        _applier = new ReplicaApplier(replica, _group.GroupStore, _group.Machine,
            new ApplierServices(options, null!, null!, null!, NullLogger.Instance)
            {
                Time = _time, MapApplied = null!, LockWaits = new Node.Locks.LockWaits(), Admission = new(),
                Checkpointed = (_, _, outcome) => _checkpoints.Add(outcome),
                LongApply = new SlowApplyPool(new IdleHost(), failure),
                Budgets = new NodeBudgets(options), HasRoomToCopy = _ => _hasRoom(),
            });
    }

    public void Dispose() => _group.Dispose();

    /// <summary>
    /// A configuration change was in flight while a newer snapshot was installed. If the applier adopted that
    /// configuration, the next checkpoint would persist the old members.
    /// </summary>
    [Fact]
    public void Entries_that_a_snapshot_covers_do_not_bring_their_members_back()
    {
        var (earlier, installed) = (new Configuration([new(1), new(2)]), new Configuration([new(1), new(3)]));
        _group.Machine.Configuration = installed;
        Apply(new Entry(new Term(1), new LogIndex(1), EntryKind.ConfigurationChange, earlier.Encode()), earlier);
        Assert.Equal(installed, _group.Machine.Configuration);
    }

    /// <summary>
    /// A checkpoint must record that its state comes from an installed snapshot. Without that flag, a crash before the
    /// WAL has dropped the entries that the snapshot replaces would look like corruption on restart.
    /// </summary>
    [Fact]
    public void A_checkpoint_says_that_it_is_of_a_snapshot_until_more_is_applied()
    {
        _applier.Detach();
        _applier.Attach(_group.GroupStore, _group.Machine);
        Assert.True(_applier.CaptureState().Installed);
        Apply(new Entry(new Term(1), _group.Machine.Applied.Next, EntryKind.TermStart, default));
        Assert.False(_applier.CaptureState().Installed);
    }

    /// <summary>
    /// An inspection is a callback that reads a replica's state on the apply worker, and the removal of a replica may
    /// wait for such a callback. If the callback never ran, the removal would block the checkpoints of all groups on
    /// the node.
    /// </summary>
    [Fact]
    public void An_inspection_runs_though_the_replica_stops_during_a_long_entry()
    {
        var scan = new EntryPayload { Ranges = { GroupHarness.Batch(Txn.Command(Txn.Of(Txn.GetAll("a", "b")))) } };
        Apply(new Entry(new Term(1), _group.Machine.Applied.Next, EntryKind.Normal, scan.ToByteArray()));
        var isInspected = false;
        _applier.Do(ApplyJob.Inspect(_applier, _ => isInspected = true));
        _applier.Retire();
        Assert.False(isInspected);
        _applier.Do(ApplyJob.Return(_applier));
        Assert.True(isInspected);
    }

    [Fact]
    public void A_checkpoint_writes_the_tombstones_of_a_deleted_interval_in_steps_first()
    {
        var keys = Enumerable.Range(0, 3 * TombstoneBacklog.StepRecords);
        _group.Apply(GroupHarness.Batch([.. keys.Select(i => GroupHarness.Put($"a/{i}", "1"))]));
        _group.Apply(Txn.Command(Txn.Of(Txn.DeleteInterval("a/", "a0"))));
        _applier.Replica.Durable = _group.Machine.Applied;

        _applier.Do(ApplyJob.Cut(_applier));
        _applier.Do(ApplyJob.Cut(_applier));
        Assert.Empty(_checkpoints);
        _applier.Do(ApplyJob.Cut(_applier));
        Assert.Equal([null], _checkpoints);
    }

    [Theory, InlineData(false), InlineData(true)]
    public void A_checkpoint_without_memory_is_postponed_for_some_seconds(bool allocationFails)
    {
        _applier.Replica.Durable = _group.Machine.Applied;
        _hasRoom = () => allocationFails ? throw new InsufficientMemoryException() : false;
        _applier.Do(ApplyJob.Cut(_applier));
        _hasRoom = () => true;
        _applier.Do(ApplyJob.Cut(_applier));
        _time.Now += TimeSpan.FromSeconds(5);
        _applier.Do(ApplyJob.Cut(_applier));

        Assert.Equal([true, true, false], _checkpoints.Select(outcome => outcome is InsufficientMemoryException));
    }

    private void Apply(Entry entry, Configuration? members = null) =>
        _applier.Do(ApplyJob.Apply(_applier, new ApplyJob.Committed([entry], [], members)));

    private sealed class StoppedTime : ITimeSource
    {
        public MonotonicTime Now { get; set; }
    }

    /// <summary>Never runs a worker, so that a long entry stays unfinished.</summary>
    private sealed class IdleHost : IWorkerHost, IWakeup
    {
        public IWakeup Start(IWorker worker) => this;

        public void DoAll(IReadOnlyList<Action> steps) => throw new NotSupportedException();

        public void Stop() => throw new NotSupportedException();

        public void Wake()
        {
        }
    }
}
