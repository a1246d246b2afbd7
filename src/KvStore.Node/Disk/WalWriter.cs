using KvStore.Node.Consensus;
using KvStore.Node.Measures;
using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.Storage.Wal;

namespace KvStore.Node.Disk;

/// <summary>
/// The one writer of the node's WAL: everything that all loops have submitted goes into one batch, is written and
/// synced once, and is then acknowledged to each loop.
/// </summary>
internal sealed class WalWriter : NodeWorker
{
    /// <summary>
    /// While disk or log are full nothing is written that would show that there is room again, so the writer looks
    /// from time to time; and it asks for the same checkpoint no more often.
    /// </summary>
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);

    private readonly Wal _wal;
    private readonly ITimeSource _time;
    private readonly NodeMeasures? _measures;
    private readonly Func<GroupId, bool> _tryCheckpoint;
    private readonly Func<NodeView> _view;
    private readonly Inbox<WalSubmission> _inbox;
    private readonly WalBatch _batch = new();
    private MonotonicTime _askAgainAt;
    private (GroupId Group, LogIndex First) _asked;
    private volatile bool _awaitsCheckpoint;
    private volatile bool _hasRoom;
    private volatile bool _hasRoomForOthers;
    private volatile bool _isRoomWanted;

    /// <param name="wal">Nobody else writes it.</param>
    /// <param name="time">The node's.</param>
    /// <param name="failure">The node's.</param>
    /// <param name="measures">The node's.</param>
    /// <param name="view">The node's replicas.</param>
    /// <param name="tryCheckpoint">
    /// Asks a group that keeps the log large for a checkpoint; false: its replica has stopped and will make none.
    /// </param>
    public WalWriter(Wal wal, ITimeSource time, NodeFailure failure, NodeMeasures? measures, Func<NodeView> view,
        Func<GroupId, bool> tryCheckpoint)
        : base("wal", failure)
    {
        _wal = wal;
        _time = time;
        _measures = measures;
        _view = view;
        _tryCheckpoint = tryCheckpoint;
        (_hasRoom, _hasRoomForOthers) = (wal.HasRoom, wal.HasRoomForOthers);
        _inbox = new Inbox<WalSubmission>(this);
    }

    /// <summary>False while the disk is too full to take proposals.</summary>
    public bool HasRoom => _hasRoom;

    /// <summary>False while it is too full for entries of other leaders, too.</summary>
    public bool HasRoomForOthers => _hasRoomForOthers;

    /// <summary>
    /// The log is at its target, and a checkpoint will make it smaller: until then writes wait, and entries of other
    /// leaders are not taken. Never while the oldest entry is not committed, which may take those very entries.
    /// </summary>
    public bool AwaitsCheckpoint => _awaitsCheckpoint;

    public void Submit(WalSubmission submission) => _inbox.Post(submission);

    /// <summary>From any thread: the files that the log keeps for reuse are to go.</summary>
    public void WantRoom()
    {
        _isRoomWanted = true;
        Wake();
    }

    protected override MonotonicTime? Turn()
    {
        if (_isRoomWanted)
        {
            _isRoomWanted = false;
            _wal.GiveBackRoom();
        }
        var submissions = _inbox.Drain();
        foreach (var submission in submissions)
        {
            _batch.HardStates.AddRange(submission.HardStates);
            _batch.Records.AddRange(submission.Records);
        }
        if (!_batch.IsEmpty)
        {
            var begin = _measures is null ? default : _time.Now;
            _wal.Write(_batch);
            _measures?.LogSyncs.Add(_time.Now - begin);
            _batch.Clear();
        }
        foreach (var submission in submissions)
        {
            submission.Written?.Invoke();
            submission.Loop.Post(LoopInput.Durable(submission));
        }
        return AfterWrite();
    }

    private MonotonicTime? AfterWrite()
    {
        var now = _time.Now;
        var again = _wal.Idle(now);
        (_hasRoom, _hasRoomForOthers) = (_wal.HasRoom, _wal.HasRoomForOthers);
        KeepToTarget(now);
        if ((!_hasRoom || _wal.IsAtTarget) && (again is null || again > CheckInterval)) again = CheckInterval;
        return again is { } wait ? now + wait : null;
    }

    private void KeepToTarget(MonotonicTime now)
    {
        if (_wal.GroupToCheckpoint is not { } group)
        {
            _awaitsCheckpoint = false;
            return;
        }
        var first = _wal.FirstIndexOf(group);
        var canForget = first <= _wal.IndexToForget(group)
            && _view().Find(group) is { } replica && (replica.StoppedReason is not null || first <= replica.Commit);
        _awaitsCheckpoint = canForget && _wal.IsAtTarget;
        if (!canForget || ((group, first) == _asked && now < _askAgainAt)) return;
        (_asked, _askAgainAt) = ((group, first), now + CheckInterval);
        if (!_tryCheckpoint(group)) Forget(group);
    }

    /// <summary>The older half of the log is freed of the group, as by a checkpoint.</summary>
    private void Forget(GroupId group)
    {
        var until = _wal.IndexToForget(group);
        var last = _wal.LogOf(group).Read(until, until.Next, bytesMax: 1)[0];
        _batch.Records.Add(WalRecord.Compacted(group, until, last.Term));
        _wal.Write(_batch);
        _batch.Clear();
        // The seal gives the segments back.
        Wake();
    }

    /// <summary>Callers are answered by the loops that wait for the acknowledgement.</summary>
    protected override void Abandon(NodeError error)
    {
    }
}
