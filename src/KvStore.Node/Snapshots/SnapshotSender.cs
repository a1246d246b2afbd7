using KvStore.Node.Admission;
using KvStore.Node.Apply;
using KvStore.Node.Consensus;
using KvStore.Node.Memory;
using KvStore.Node.Peer;
using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Node.Transport;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.StateMachine.Protos.State;
using KvStore.Storage.Engine;
using Microsoft.Extensions.Logging;

namespace KvStore.Node.Snapshots;

/// <summary>
/// Streams Raft snapshots to followers that need entries which are no longer in the log. Only a few streams run at a
/// time, each for as long as its follower accepts chunks. A stream continues after its sender has lost leadership,
/// because its content is committed. Unless stated otherwise, everything runs on the background worker.
/// </summary>
internal sealed class SnapshotSender
{
    /// <summary>
    /// The time without progress after which a stream gives way to other streams that are waiting for memory.
    /// </summary>
    public static readonly TimeSpan StalledAfter = TimeSpan.FromMinutes(1);

    private static readonly TimeSpan SendAgainAfter = TimeSpan.FromMilliseconds(500);
    /// <summary>
    /// A stream fails after this time without progress, so that history is not pinned indefinitely for an absent
    /// follower.
    /// </summary>
    private static readonly TimeSpan FailAfter = TimeSpan.FromMinutes(5);
    /// <summary>A stream that has made progress within this time counts towards <see cref="MovingMax"/>.</summary>
    private static readonly TimeSpan MovingWithin = TimeSpan.FromSeconds(3);
    /// <summary>
    /// The delay after a stream has hit a corrupt record, or a state that cannot be sent. An immediate retry would fail
    /// in the same way.
    /// </summary>
    private static readonly TimeSpan PauseAfterFailure = TimeSpan.FromSeconds(30);
    /// <summary>
    /// The maximum number of active streams. With more, each stream would take longer while its group's log grows.
    /// </summary>
    private const int MovingMax = 2;
    /// <summary>The most memory that a stream needs per key, to sort the ids of its records.</summary>
    private const int BytesPerKey = 16;

    private readonly BackgroundWorker _background;
    private readonly ITransport _transport;
    private readonly ITimeSource _time;
    private readonly BackgroundAdmission _admission;
    private readonly RoundTrips _roundTrips;
    private readonly SeededRandom _random;
    private readonly ILogger _logger;
    private readonly SortedDictionary<(GroupId, ReplicaId),
        (OutgoingSnapshot Stream, ReplicaApplier Applier)> _streams = [];
    private readonly Dictionary<(GroupId, ReplicaId), MonotonicTime> _pausedUntil = [];
    private readonly List<Request> _waiting = [];
    /// <summary>Requests whose state is being pinned.</summary>
    private readonly Dictionary<(GroupId, ReplicaId), ReplicaApplier> _beginning = [];

    private sealed record Request(ReplicaApplier Applier, ReplicaId To, NodeId Node, Term Term)
    {
        public (GroupId, ReplicaId) Key => (Applier.Replica.Group, To);

        /// <summary>Whether a stopped replica has asked for the snapshot, so that the sender need not lead.</summary>
        public bool IsRequested => Term == Term.None;
    }

    public SnapshotSender(BackgroundWorker background, ITransport transport, ITimeSource time,
        BackgroundAdmission admission, RoundTrips roundTrips, SeededRandom random, ILogger logger)
    {
        (_background, _transport, _time, _admission, _random, _logger) =
            (background, transport, time, admission, random, logger);
        _roundTrips = roundTrips;
        background.AddTimer(AdvanceStreams);
    }

    public required MemoryPressure Memory { get; init; }

    /// <summary>Whether the cluster version lets a stopped replica copy a store.</summary>
    public required Func<bool> ServesRequests { get; init; }

    /// <summary>
    /// Queues a snapshot for a follower. When a stream slot is free, the state is pinned on the apply worker and then
    /// sent. The outcome is posted to the loop as a <see cref="SnapshotReport"/>. Called from a replica loop.
    /// </summary>
    public void Start(ReplicaApplier applier, ReplicaId to, NodeId node, Term term) =>
        _background.Post(() => Enqueue(new Request(applier, to, node, term)));

    /// <summary>Queues a snapshot for a stopped replica that has asked for it. Thread-safe.</summary>
    public void Serve(ReplicaApplier applier, SnapshotRequest asked, NodeId node) => _background.Post(() =>
    {
        var request = new Request(applier, new ReplicaId(asked.From), node, Term.None);
        if (!ServesRequests() || applier.Replica.Applied.Value < asked.IndexMin || !IsTrusted(applier.Replica)) return;

        // A stopped replica ignores a leader's stream, which would block this one for minutes.
        if (_streams.TryGetValue(request.Key, out var other) && other.Stream.Term != Term.None)
            End(request.Key, SnapshotOutcome.Failed, "the follower has stopped");
        Enqueue(request);
    });

    /// <summary>Whether the replica runs, and is not known to lack records or to differ from another one.</summary>
    private static bool IsTrusted(GroupReplica source) =>
        source is { StoppedReason: null, Corruption: null, Statistics.Alarm: null };

    private void Enqueue(Request request)
    {
        // Do not start a second stream to the same follower. A stream that this leader started in an earlier term is
        // still valid, and its outcome will be reported.
        if (_streams.ContainsKey(request.Key) || _beginning.ContainsKey(request.Key)
            || _waiting.Any(other => other.Key == request.Key))
            return;
        _waiting.Add(request);
        BeginWaiting(_time.Now);
    }

    private void BeginWaiting(MonotonicTime now)
    {
        while (_waiting.Find(HasMemoryFor) is { } request
            && _beginning.Count
                + _streams.Values.Count(each => now - each.Stream.LastProgress < MovingWithin) < MovingMax)
        {
            _waiting.Remove(request);
            if (!(request.Applier.Replica.View.IsLeader || request.IsRequested) || IsPaused(request, now))
                Report(request.Applier.Replica, request.To, SnapshotOutcome.Failed, LogIndex.None);
            else if (_beginning.TryAdd(request.Key, request.Applier))
                request.Applier.Replica.ApplyWorker.Post(
                    ApplyJob.Inspect(request.Applier, pinned => Pin(pinned, request)));
        }
    }

    /// <summary>
    /// Whether there is enough free memory to start the stream. A single stream may always run, because the memory
    /// limit leaves a margin for it.
    /// </summary>
    private bool HasMemoryFor(Request request)
    {
        List<ReplicaApplier> all = [request.Applier, .. _beginning.Values, .. _streams.Values.Select(s => s.Applier)];
        var keys = all.Sum(applier => applier.Replica.Machine?.Owned.All.Sum(range => range.Store.Keys) ?? 0);
        return all.Count == 1 || request.Applier.Replica.Group == GroupId.Meta
            || keys * BytesPerKey <= Memory.FreeBytes;
    }

    private bool IsPaused(Request request, MonotonicTime now) =>
        _pausedUntil.TryGetValue(request.Key, out var until) && now < until;

    /// <summary>Pins the replica's state for a new stream. Runs on the apply worker.</summary>
    private void Pin(ReplicaApplier pinned, Request request)
    {
        // The state of a replica that has just joined may not include the members, and must not replace one that does.
        var isUnfit = request.IsRequested
            && !(IsTrusted(pinned.Replica) && pinned.Machine.Configuration.Members().Contains(request.To));
        if (isUnfit) Report(pinned.Replica, request.To, SnapshotOutcome.Failed, LogIndex.None);
        if (pinned.Replica.StoppedReason is not null || isUnfit)
        {
            _background.Post(() => _beginning.Remove(request.Key));
            return;
        }
        var state = pinned.CaptureState();
        var bytes = pinned.Store.Ranges.Sum(range => range.RecordBytes);
        var ranges =
            pinned.Store.Ranges.OrderBy(range => range.Incarnation).Select(range =>
                range.Snapshot(null, SnapshotHistory.All))
                .ToArray();
        _background.Post(
            () => Begin(pinned,
                new OutgoingSnapshot(pinned.Replica, request.To, request.Node, request.Term, _random.Next(), state,
                    ranges, bytes, _time.Now)
                {
                    Memory = Memory, Share = new(_admission.Limit),
                }));
    }

    private void Begin(ReplicaApplier applier, OutgoingSnapshot stream)
    {
        var key = (applier.Replica.Group, stream.To);
        _beginning.Remove(key);
        NodeLogMessages.SnapshotStarted(_logger, applier.Replica.Group, stream.Index, stream.To, stream.Node);
        _streams.Add(key, (stream, applier));
        SendMore(key, stream);
    }

    /// <summary>Handles a follower's acknowledgement. Call it on the background worker.</summary>
    public void Take(SnapshotAcknowledgement acknowledgement)
    {
        var key = (new GroupId(acknowledgement.GroupId), new ReplicaId(acknowledgement.From));
        if (!_streams.TryGetValue(key, out var found) || found.Stream.StreamId != acknowledgement.StreamId) return;
        if (acknowledgement.Failed)
        {
            if (acknowledgement.Held) End(key, SnapshotOutcome.Sent, "the follower already has this state");
            else End(key, SnapshotOutcome.Failed, "the follower refused it");
            return;
        }
        found.Stream.Acknowledge(acknowledgement.Number, _roundTrips.LongDistance, _time.Now);
        if (found.Stream.IsAcknowledged) End(key, SnapshotOutcome.Sent, "installed");
        else if (_admission.CopyLimit.BytesPerSecond == 0) SendMore(key, found.Stream);
    }

    private void SendMore((GroupId, ReplicaId) key, OutgoingSnapshot stream)
    {
        try
        {
            var wanted = stream.WantsMore;
            stream.SendMore(_transport, _admission, _time.Now);
            if (stream.WantsMore && !wanted) Continue(key, stream);
        }
        catch (SnapshotEndedException ended)
        {
            End(key, SnapshotOutcome.Failed, ended.Message);
        }
        catch (Exception failure) when (failure is RecordCorruptException or OutOfMemoryException)
        {
            var replica = _streams[key].Applier.Replica;
            End(key, SnapshotOutcome.Failed, "it cannot be sent");
            NodeLogMessages.SnapshotNotSent(_logger, replica.Group, stream.To, failure.Message);
            if (failure is RecordCorruptException corruption) replica.ReportCorruption(corruption);
            _pausedUntil[key] = _time.Now + PauseAfterFailure;
        }
    }

    private void Continue((GroupId, ReplicaId) key, OutgoingSnapshot stream)
    {
        var applier = _streams[key].Applier;
        applier.Replica.ApplyWorker.Post(ApplyJob.Inspect(applier, Pin));

        void Pin(ReplicaApplier pinned)
        {
            if (pinned.Replica.StoppedReason is not null) return;
            var state = pinned.CaptureState();
            var earlier = stream.Ranges.ToDictionary(range => range.Description.Incarnation);
            var parts = new List<(RangeSnapshot, IEnumerable<(RecordId, byte[])>)>();
            var isWhole = true;
            foreach (var range in pinned.Store.Ranges.OrderBy(range => range.Incarnation))
            {
                if (!earlier.TryGetValue(range.Incarnation, out var before))
                {
                    var all = range.Snapshot(null, SnapshotHistory.All);
                    parts.Add((all, all.Records(Revision.Zero)));
                }
                else if (range.SnapshotAfter(before) is { } since)
                    parts.Add((since, since.RecordsAfter(before.Revision)));
                else isWhole = false;
            }
            pinned.Replica.Loop.Post(
                LoopInput.SnapshotContinued(pinned.Replica,
                    new SnapshotReport(stream.To, SnapshotOutcome.Sent, new LogIndex(state.AppliedIndex))));
            _background.Post(() => GoOn(state, parts, isWhole));
        }

        void GoOn(GroupState state, List<(RangeSnapshot Range, IEnumerable<(RecordId, byte[])>)> parts, bool isWhole)
        {
            var isThere = _streams.TryGetValue(key, out var known) && known.Stream == stream;
            if (isThere && isWhole)
            {
                stream.Continue(state, parts, _time.Now);
                SendMore(key, stream);
                return;
            }
            foreach (var part in parts) part.Range.Dispose();
            if (isThere) End(key, SnapshotOutcome.Failed, "the store was replaced");
        }
    }

    private MonotonicTime? AdvanceStreams(MonotonicTime now)
    {
        foreach (var (key, (stream, applier)) in _streams.ToArray())
        {
            // Wait longer before resending a large chunk. Resending a chunk that is merely slow would saturate the link
            // and delay the heartbeats.
            var timeLimit = _roundTrips.Stretch(SendAgainAfter) * (1 + (stream.AwaitedBytes >> 20));
            if (applier.Replica.StoppedReason is not null) End(key, SnapshotOutcome.Failed, "this replica has stopped");
            else if (stream.Term == Term.None && applier.Replica.Statistics.Alarm is { } alarm)
                End(key, SnapshotOutcome.Failed, alarm);
            else if (now - stream.LastProgress >= FailAfter)
                End(key, SnapshotOutcome.Failed, $"the follower has not answered for {FailAfter.TotalMinutes} minutes");
            else if (now - stream.LastProgress >= StalledAfter && !_waiting.TrueForAll(HasMemoryFor))
                End(key, SnapshotOutcome.Failed, "the follower does not answer, and another snapshot needs the memory");
            else if (now - stream.LastProgress >= timeLimit && now - stream.LastSent >= timeLimit) stream.PresumeLoss();
        }
        BeginWaiting(now);
        if (SendRoundRobin() is { } delay && _admission.NextChunkAt(now) is var next)
            return delay > TimeSpan.Zero && now + delay > next ? now + delay : next;
        return _streams.Count + _waiting.Count == 0 ? null : now + SendAgainAfter;
    }

    /// <summary>
    /// Sends chunks, starting with the stream that has waited longest. Returns null if no rate limit keeps a stream
    /// waiting, and otherwise the shortest delay that a waiting stream's share imposes.
    /// </summary>
    private TimeSpan? SendRoundRobin()
    {
        foreach (var (key, (stream, _)) in _streams.OrderBy(each => each.Value.Stream.LastSent.Nanoseconds).ToArray())
            SendMore(key, stream);
        return _streams.Values.Where(each => each.Stream.HasMoreToSend)
            .Min(each => (TimeSpan?)each.Stream.Share.Delay(_time.Now));
    }

    private void End((GroupId, ReplicaId) key, SnapshotOutcome outcome, string why)
    {
        _streams.Remove(key, out var ended);
        ended.Stream.Dispose();
        var replica = ended.Applier.Replica;
        NodeLogMessages.SnapshotEnded(_logger, replica.Group, ended.Stream.To, why);
        // A requested snapshot is acknowledged before it is installed, so a leader must not rely on it.
        if (ended.Stream.Term == Term.None) outcome = SnapshotOutcome.Failed;
        Report(replica, ended.Stream.To, outcome, ended.Stream.Index);
    }

    private static void Report(GroupReplica replica, ReplicaId to, SnapshotOutcome outcome, LogIndex index) =>
        replica.Loop.Post(LoopInput.SnapshotSent(replica, new SnapshotReport(to, outcome, index)));
}
