using KvStore.Node.Consensus;
using KvStore.Node.Peer;
using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Node.Transport;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Calls;

/// <summary>
/// Proposes group commands to the leader of any group, either locally or in a frame to the leader's node. It finds the
/// leader, and waits for a limited time if there is none. Each call completes exactly once, with the applied result or
/// an error. If no leader was found in time or the deadline has passed, the error says whether the command may have
/// been proposed. Leaders use this class to coordinate with other groups (for example, to end a lease or register a
/// fence), and nodes use it to serve requests for groups that they do not lead.
/// </summary>
/// <remarks>
/// No state of this class survives a crash. A protocol that spans groups must keep its state in a group's log and
/// repeat its calls, and its commands must be idempotent. Frames may be lost, so an unanswered call is sent again.
/// </remarks>
internal sealed class GroupCalls : NodeWorker
{
    private static readonly TimeSpan ResendAfter = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan RetryAfterMin = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan RetryAfterMax = TimeSpan.FromMilliseconds(200);

    private readonly NodeId _self;
    /// <summary>How long a call waits for a leader to be known.</summary>
    private readonly TimeSpan _timeLimit;
    private readonly Func<NodeView> _view;
    private readonly ITimeSource _time;
    private readonly OutgoingFrames _frames;
    private readonly Inbox<Action> _inbox;
    private readonly SortedDictionary<ulong, OutgoingCall> _calls = [];
    private readonly List<OutgoingCall> _due = [];
    /// <summary>For each group that has no replica on this node, the node that most recently answered a call.</summary>
    private readonly Dictionary<GroupId, NodeId> _remoteLeaders = [];
    /// <summary>
    /// The last call id. It starts at a random value, so that a reply to a call from before a restart matches no
    /// current call.
    /// </summary>
    private ulong _lastId;
    private ICallInterceptor? _interceptor;
    private IQueryServer? _queries;

    public GroupCalls(NodeOptions options, Func<NodeView> view, ITransport transport, ITimeSource time,
        RoundTrips roundTrips, ulong firstId, NodeFailure failure) : base("calls", failure)
    {
        RoundTrips = roundTrips;
        (_self, _timeLimit, _view, _time, _lastId) = (options.Id, options.LeaderTimeout, view, time, firstId >> 1);
        _frames = new OutgoingFrames(transport);
        _inbox = new Inbox<Action>(this);
    }

    /// <summary>The measured round-trip times, for callers whose time limits span several calls.</summary>
    public RoundTrips RoundTrips { get; }

    /// <summary>Starts the worker, which passes incoming commands and queries to these handlers.</summary>
    public void Start(IWorkerHost host, ICallInterceptor interceptor, IQueryServer queries)
    {
        (_interceptor, _queries) = (interceptor, queries);
        StartOn(host);
    }

    /// <summary>
    /// Sends a command to the group's leader. Thread-safe. <paramref name="completed"/> is called once on a worker of
    /// the node, with the entry's index and the result, or with an error. It must be quick and must not throw.
    /// </summary>
    /// <param name="leader">The node to ask first. The default is the leader that this node knows of.</param>
    public void Call(GroupId group, GroupCommand command, MonotonicTime deadline, CallRetry retry,
        Action<LogIndex, CommandResult, NodeError?> completed, NodeId leader = default) => _inbox.Post(() =>
    {
        var call = new OutgoingCall(++_lastId, group, command, deadline, retry, completed)
        {
            LeaderWaitDeadline = _time.Now + _timeLimit,
            Hint = leader != NodeId.None ? leader : RemoteLeaderOf(group),
        };
        _calls.Add(call.Id, call);
    });

    /// <summary>Sends one of the <see cref="GroupQueries"/> to the group's leader. Thread-safe.</summary>
    public void Query(GroupId group, RangeCheck check, MonotonicTime deadline,
        Action<LogIndex, CommandResult, NodeError?> completed) => _inbox.Post(() =>
    {
        var call = new OutgoingCall(++_lastId, group, command: null, deadline, CallRetry.UntilAnswered, completed)
        {
            Check = check, LeaderWaitDeadline = _time.Now + _timeLimit, Hint = RemoteLeaderOf(group),
        };
        _calls.Add(call.Id, call);
    });

    /// <summary>
    /// Sends a query that needs no leader to one node, and does not resend it if it is lost. Thread-safe.
    /// </summary>
    public void QueryNode(NodeId node, RangeCheck check, MonotonicTime deadline,
        Action<LogIndex, CommandResult, NodeError?> completed) => _inbox.Post(() =>
    {
        var call = new OutgoingCall(++_lastId, GroupId.Meta, command: null, deadline, CallRetry.WhenRefused, completed)
        {
            Check = check, LeaderWaitDeadline = deadline, Hint = node,
        };
        _calls.Add(call.Id, call);
    });

    /// <summary>Runs an action on this worker, after all previously posted work. Thread-safe.</summary>
    public void Post(Action work) => _inbox.Post(work);

    /// <summary>Handles the calls and replies in a frame that the transport has received.</summary>
    public void Received(NodeId from, PeerFrame frame) => _inbox.Post(() =>
    {
        foreach (var call in frame.Calls) Serve(from, call);
        foreach (var reply in frame.Replies)
        {
            if (!_calls.TryGetValue(reply.CallId, out var call)) continue;
            if (reply.Error is null && _view().Find(call.Group) is null) _remoteLeaders[call.Group] = from;
            if (reply.Error is null) Complete(call, new LogIndex(reply.Index), CallCodec.Result(reply), null);
            else Refused(call, CallCodec.Error(reply.Error));
        }
    });

    /// <summary>Called by the transport when frames sent to the node may have been lost.</summary>
    public void Unreachable(NodeId node) => _inbox.Post(() =>
    {
        foreach (var call in _calls.Values.Where(call => call.SentTo == node).ToList())
            Refused(call,
                new NodeError(NodeErrorCode.Unavailable, $"the connection to node {node} was lost")
                {
                    OutcomeUnknown = true,
                });
    });

    protected override MonotonicTime? RunIteration()
    {
        foreach (var work in _inbox.Drain()) work();
        var now = _time.Now;
        if (_calls.Count > 0) MakeDue(now);
        var next = _interceptor?.Tick(now);
        _frames.Send();
        foreach (var call in _calls.Values)
        {
            var due = call.Due < call.Deadline ? call.Due : call.Deadline;
            if (next is not { } earliest || due < earliest) next = due;
        }
        return next;
    }

    private NodeId RemoteLeaderOf(GroupId group) =>
        _view().Find(group) is null ? _remoteLeaders.GetValueOrDefault(group) : NodeId.None;

    private void MakeDue(MonotonicTime now)
    {
        _due.AddRange(_calls.Values.Where(call => call.Due <= now || call.Deadline <= now));
        foreach (var call in _due)
        {
            if (call.Deadline <= now) Complete(call, LogIndex.None, default, InTime(call));
            else if (call.SentTo != NodeId.None && call.Retry == CallRetry.WhenRefused) call.Due = call.Deadline;
            else if (call.LeaderWaitDeadline <= now && !KnowsLeader(call))
                Complete(call, LogIndex.None, default, Leaderless(call));
            else Make(call, now);
        }
        _due.Clear();
    }

    private void Make(OutgoingCall call, MonotonicTime now)
    {
        if (++call.Attempts > 1) _remoteLeaders.Remove(call.Group);
        call.HasLostAttempt |= call.SentTo != NodeId.None;
        call.Due = now + RoundTrips.Stretch(ResendAfter);
        call.SentTo = NodeId.None;
        var target = _view().NodeToAsk(call.Group, _self, call.Hint, call.Attempts);
        call.Hint = NodeId.None;
        if (target == NodeId.None)
        {
            call.Due = now + RetryAfterMax;
            call.LastError = Leaderless(call);
            return;
        }
        call.SentTo = target;
        call.MayBeProposed = call.Command is not null;
        if (target == _self)
            ServeHere(call.Group, call.Command, call.Check, call.Deadline,
                (index, result, error) => _inbox.Post(() => Answered(call, index, result, error)));
        else
            _frames.To(target).Calls.Add(
                new GroupCall
                {
                    CallId = call.Id, GroupId = call.Group.Value, Command = call.Command, Check = call.Check,
                    TimeoutMs = Milliseconds(call.Deadline - now),
                });
    }

    private bool KnowsLeader(OutgoingCall call) =>
        call.Hint != NodeId.None || (_view().Find(call.Group)?.View.Leader ?? NodeId.None) != NodeId.None;

    private void Answered(OutgoingCall call, LogIndex index, CommandResult result, NodeError? error)
    {
        if (!_calls.ContainsKey(call.Id)) return;
        if (error is null) Complete(call, index, result, null);
        else Refused(call, error);
    }

    private void Refused(OutgoingCall call, NodeError error)
    {
        if (error.OutcomeUnknown) call.HasLostAttempt = true;
        else if (!call.HasLostAttempt) call.MayBeProposed = false;
        var again = error.OutcomeUnknown
            ? call.Retry == CallRetry.UntilAnswered
            : error.Code is NodeErrorCode.NotLeader or NodeErrorCode.Unavailable or NodeErrorCode.ResourceExhausted;
        if (!again)
        {
            Complete(call, LogIndex.None, default, error);
            return;
        }
        // Report the error now if a retry could run into the deadline. A remote caller stops listening at the deadline,
        // and would never learn the cause.
        if (error.Code == NodeErrorCode.ResourceExhausted
            && _time.Now + error.RetryAfter + RetryAfterMax >= call.Deadline)
        {
            Complete(call, LogIndex.None, default, error with { OutcomeUnknown = call.MayBeProposed });
            return;
        }
        call.LastError = error;
        call.SentTo = NodeId.None;
        call.Hint = error.LeaderNode;
        var wait = error.RetryAfter > RetryAfterMin ? error.RetryAfter : RetryAfterMin * Math.Min(call.Attempts, 8);
        call.Due = _time.Now + (wait < RetryAfterMax ? wait : RetryAfterMax);
    }

    private void Complete(OutgoingCall call, LogIndex index, in CommandResult result, NodeError? error)
    {
        if (_calls.Remove(call.Id)) call.Completed(index, result, error);
    }

    private void Serve(NodeId from, GroupCall call)
    {
        if (call is { Check: null, Command: null or { CommandCase: GroupCommand.CommandOneofCase.None } })
        {
            _frames.To(from).Replies.Add(
                CallCodec.Reply(call.CallId, LogIndex.None, default,
                    new NodeError(NodeErrorCode.InvalidArgument,
                        "this node does not support the command; it may run an earlier release")));
            return;
        }
        var deadline = _time.Now + TimeSpan.FromMilliseconds(call.TimeoutMs);
        ServeHere(new GroupId(call.GroupId), call.Command, call.Check, deadline,
            (index, result, error) =>
                _inbox.Post(() => _frames.To(from).Replies.Add(CallCodec.Reply(call.CallId, index, result, error))));
    }

    private void ServeHere(GroupId group, GroupCommand? command, RangeCheck? check, MonotonicTime deadline,
        Action<LogIndex, CommandResult, NodeError?> completed)
    {
        if (check is null) ProposeHere(group, command!, deadline, completed);
        else if (!check.HasCopiesOfEntry) _queries!.Serve(check, Answer);
        else if (_view().Find(group) is not { } replica) Answer(default, NoReplica(group));
        else
            replica.Loop.Post(
                LoopInput.CountCopies(replica, new ReplicationCountRequest(new LogIndex(check.CopiesOfEntry), Answer)));

        void Answer(CommandResult result, NodeError? error) => completed(LogIndex.None, result, error);
    }

    private static NodeError NoReplica(GroupId group) =>
        new(NodeErrorCode.NotLeader, $"this node has no replica of group {group}");

    private void ProposeHere(GroupId group, GroupCommand command, MonotonicTime deadline,
        Action<LogIndex, CommandResult, NodeError?> completed)
    {
        var replica = _view().Find(group);
        if (replica is null || replica.StoppedReason is not null || !replica.View.IsLeader)
        {
            completed(LogIndex.None, default, replica?.NotLeaderError() ?? NoReplica(group));
            return;
        }
        var proposal = new GroupProposal(command, deadline, completed);
        if (_interceptor?.TryTake(replica, proposal) != true) replica.Loop.Post(LoopInput.Propose(replica, proposal));
    }

    private static NodeError InTime(OutgoingCall call) => new(NodeErrorCode.DeadlineExceeded,
        call.LastError is { } last
            ? $"the group did not respond before the deadline; the last error was: {last.Message}"
            : "the group did not respond before the deadline")
        {
            OutcomeUnknown = call.MayBeProposed,
        };

    private static NodeError Leaderless(OutgoingCall call) =>
        new(NodeErrorCode.Unavailable,
            $"group {call.Group} has no leader known to this "
            + $"node{(call.MayBeProposed ? "" : "; nothing was proposed")}")
        {
            OutcomeUnknown = call.MayBeProposed, RetryAfter = RetryAfterMax,
        };

    private static uint Milliseconds(TimeSpan time) =>
        (uint)Math.Clamp(Math.Ceiling(time.TotalMilliseconds), 1, int.MaxValue);

    /// <summary>Answers every waiting caller. Call it only after the workers have stopped.</summary>
    public void Close(NodeError error) => Abandon(error);

    protected override void Abandon(NodeError error)
    {
        foreach (var work in _inbox.Drain()) work();
        _interceptor?.Abandon(error);
        foreach (var call in _calls.Values.ToList())
            Complete(call, LogIndex.None, default, error with { OutcomeUnknown = call.MayBeProposed });
    }
}
