using KvStore.Node.Apply;
using KvStore.Node.Disk;
using KvStore.Node.Peer;
using KvStore.Node.Time;
using KvStore.Node.Transport;
using KvStore.Node.Workers;
using KvStore.Raft;

namespace KvStore.Node.Consensus;

/// <summary>
/// Runs the consensus side of many replicas (docs/internals/decisions/threads.md). Each iteration drains the inbox,
/// steps the Raft cores, and collects the output of the affected replicas. It then submits the entries of all groups to
/// the WAL writer as one batch, and sends one frame per node.
/// </summary>
internal sealed class ReplicaLoop : NodeWorker
{
    /// <summary>The limit on queued frames. An overloaded loop drops further frames, as a network would.</summary>
    private const int FramesWaitingMax = 4096;

    private readonly ITimeSource _time;
    private readonly WalWriter _wal;
    private readonly TimeSpan _tickInterval;
    private readonly Inbox<LoopInput> _inbox;
    /// <summary>
    /// Sorted by group. A sorted list suits this use: every tick iterates over it, every message needs a lookup, and
    /// drivers are rarely added.
    /// </summary>
    private readonly SortedList<GroupId, ReplicaDriver> _drivers = [];
    private readonly List<ReplicaDriver> _dirty = [];
    private readonly Stack<WalSubmission> _submissions = new();
    private readonly LoopIteration _iteration;
    private MonotonicTime _nextTick;
    private int _framesWaiting;
    private GracefulShutdown? _drain;

    public ReplicaLoop(int number, ITimeSource time, ITransport transport, WalWriter wal, TimeSpan heartbeatInterval,
        NodeFailure failure) : base($"loop-{number}", failure)
    {
        _time = time;
        _wal = wal;
        _tickInterval = heartbeatInterval / 5;
        _inbox = new Inbox<LoopInput>(this);
        _iteration = new LoopIteration(new OutgoingFrames(transport)) { Wal = new WalSubmission(this) };
    }

    public void Post(LoopInput input) => _inbox.Post(input);

    public void PostWithoutWaking(LoopInput input) => _inbox.PostWithoutWaking(input);

    /// <summary>Queues a frame that contains messages for this loop's groups.</summary>
    public void PostFrame(NodeId from, PeerFrame frame)
    {
        if (Interlocked.Increment(ref _framesWaiting) > FramesWaitingMax) Interlocked.Decrement(ref _framesWaiting);
        else _inbox.Post(LoopInput.Received(frame, from));
    }

    public override bool IsBrief => true;

    public override WorkerRole Role => WorkerRole.Replication;

    protected override MonotonicTime? RunIteration()
    {
        var inputs = _inbox.Drain();
        // Read the time after draining the inbox. A message that arrived while this thread was paused must not appear
        // older than it is, or a follower could vote before its leader's lease has expired.
        _iteration.Now = _time.Now;
        foreach (var input in inputs) Take(input);
        if (_iteration.Now >= _nextTick) Tick();
        if (_iteration.Resuming.Count > 0 && _iteration.Now >= _iteration.ResumeAt)
        {
            foreach (var driver in _iteration.Resuming) Mark(driver);
            _iteration.Resuming.Clear();
        }
        foreach (var driver in _dirty)
        {
            driver.Dirty = false;
            driver.Gather(_iteration);
        }
        _dirty.Clear();
        if (!_iteration.Wal.IsEmpty)
        {
            _wal.Submit(_iteration.Wal, _iteration.Now);
            _iteration.Wal = _submissions.TryPop(out var submission) ? submission : new WalSubmission(this);
        }
        _iteration.Frames.Send();
        ContinueDrain();
        return _iteration.Resuming.Count > 0 && _iteration.ResumeAt < _nextTick ? _iteration.ResumeAt : _nextTick;
    }

    private void Take(LoopInput input)
    {
        switch (input.Kind)
        {
            case LoopInputKind.Add: Add(input.Driver); return;
            case LoopInputKind.Frame: Take(input.Frame, input.Node); return;
            case LoopInputKind.Durable: Take(input.Submission); return;
            case LoopInputKind.Drain: _drain = input.Drain; return;
            case LoopInputKind.Unreachable:
                foreach (var each in _drivers.Values) each.Unreachable(input.Node);
                return;
        }
        if (!_drivers.TryGetValue(input.Replica!.Group, out var driver) || driver.Replica != input.Replica)
        {
            // Refuse the input, because its replica has been removed. It must not reach a newer replica of the same
            // group.
            Refuse(input, input.Replica.StoppedError());
            return;
        }
        Take(input, driver);
        Mark(driver);
    }

    private void Take(LoopInput input, ReplicaDriver driver)
    {
        switch (input.Kind)
        {
            case LoopInputKind.ProposeBatch: driver.Propose(input.Batch); break;
            case LoopInputKind.ProposeCommand: driver.Propose(input.Command, _iteration.Now); break;
            case LoopInputKind.Read: driver.Read(input.Waiter); break;
            case LoopInputKind.Applied: driver.Applied(input.Index, _iteration.Now); break;
            case LoopInputKind.Checkpointed: driver.Checkpointed(input.Index, _iteration); break;
            case LoopInputKind.SnapshotInstalled: driver.SnapshotInstalled(input.Installed, _iteration.Now); break;
            case LoopInputKind.SnapshotSent: driver.SnapshotSent(input.Report); break;
            case LoopInputKind.SnapshotContinued: driver.SnapshotContinued(input.Report); break;
            case LoopInputKind.Transfer: driver.Transfer(input.Node, _iteration.Now); break;
            case LoopInputKind.TakeOver: driver.TakeOver(input.Order, _iteration.Now); break;
            case LoopInputKind.CheckReplacement: driver.CheckReplacement(input.Check, _iteration.Now); break;
            case LoopInputKind.CountCopies: driver.CountCopies(input.Counting, _iteration.Now); break;
            case LoopInputKind.StoreCorrupt:
                driver.Replica.ApplyWorker.Post(ApplyJob.Stop(driver.Applier, input.Corruption)); break;
            case LoopInputKind.Outdated:
                driver.Stop(new NodeError(NodeErrorCode.Unavailable, input.Corruption));
                driver.Replica.ApplyWorker.Post(ApplyJob.Stop(driver.Applier, input.Corruption));
                break;
            case LoopInputKind.ForgetReplica: driver.Forget(); break;
            case LoopInputKind.StopReplica: driver.Stop(driver.Replica.StoppedError()); break;
            default: throw new InvalidOperationException($"unknown loop input {input.Kind}");
        }
    }

    private void Add(ReplicaDriver driver)
    {
        _drivers.Add(driver.Replica.Group, driver);
        driver.Start(_iteration.Now);
        Mark(driver);
    }

    private void Take(PeerFrame frame, NodeId from)
    {
        Interlocked.Decrement(ref _framesWaiting);
        foreach (var message in frame.Messages)
        {
            if (!_drivers.TryGetValue(new GroupId(message.GroupId), out var driver)) continue;
            driver.Step(message, from, _iteration.Now);
            Mark(driver);
        }
    }

    private void Take(WalSubmission durable)
    {
        foreach (var acknowledgement in durable.Acknowledgements)
        {
            acknowledgement.Driver.Durable(acknowledgement, _iteration);
            if (acknowledgement.Driver.IsForgotten) _drivers.Remove(acknowledgement.Driver.Replica.Group);
            Mark(acknowledgement.Driver);
        }
        durable.Clear();
        _submissions.Push(durable);
    }

    private void Mark(ReplicaDriver driver)
    {
        if (driver.Dirty) return;
        driver.Dirty = true;
        _dirty.Add(driver);
    }

    private void Tick()
    {
        _nextTick = _iteration.Now + _tickInterval;
        for (var i = 0; i < _drivers.Count; i++)
        {
            var driver = _drivers.GetValueAtIndex(i);
            driver.Tick(_iteration.Now);
            Mark(driver);
        }
    }

    private void ContinueDrain()
    {
        if (_drain is not { } drain) return;
        var done = true;
        foreach (var driver in _drivers.Values)
        {
            done &= driver.IsDrained(_iteration.Now);
            if (!driver.Drain(_iteration.Now)) continue;
            Mark(driver);
            Wake();
        }
        if (!done && _iteration.Now < drain.Deadline) return;
        _drain = null;
        drain.LoopDone();
    }

    /// <summary>Fails the caller of an input that will not be handled.</summary>
    private static void Refuse(LoopInput input, NodeError error)
    {
        switch (input.Kind)
        {
            case LoopInputKind.ProposeBatch:
                input.Batch.ReleaseDeletion();
                input.Batch.Failed(error with { OutcomeUnknown = false });
                break;
            case LoopInputKind.ProposeCommand:
                input.Command.Completed(LogIndex.None, default, error with { OutcomeUnknown = false }); break;
            case LoopInputKind.Read: input.Waiter.Fail(error); break;
            case LoopInputKind.CountCopies: input.Counting.Fail(error); break;
            case LoopInputKind.TakeOver: input.Order.Refuse(error.Message); break;
            case LoopInputKind.CheckReplacement: input.Check.Complete(error with { OutcomeUnknown = false }); break;
        }
    }

    protected override void Abandon(NodeError error)
    {
        foreach (var input in _inbox.Drain()) Refuse(input, error);
        foreach (var driver in _drivers.Values) driver.Stop(error);
        _drain?.LoopDone();
        _drain = null;
    }
}
