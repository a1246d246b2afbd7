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

    private readonly CallWorkers _workers;
    private readonly NodeId _self;
    /// <summary>How long a call waits for a leader to be known.</summary>
    private readonly TimeSpan _timeLimit;
    private readonly Func<NodeView> _view;
    private readonly Isolation _isolation;
    private readonly ITimeSource _time;
    private readonly ITransport _transport;
    private readonly OutgoingFrames _frames;
    private readonly Inbox<Action> _inbox;
    private readonly OutgoingCalls _calls = new();
    private readonly Action<OutgoingCall, MonotonicTime> _advance;
    /// <summary>For each group that has no replica on this node, the node that most recently answered a call.</summary>
    private readonly Dictionary<GroupId, NodeId> _remoteLeaders = [];
    /// <summary>
    /// The last call id. It starts at a random value, so that a reply to a call from before a restart matches no
    /// current call. Divided by the number of workers, every id leaves this worker's <see cref="Number"/>.
    /// </summary>
    private ulong _lastId;
    private ICallInterceptor? _interceptor;
    private IQueryServer? _queries;

    public GroupCalls(NodeOptions options, Func<NodeView> view, ITransport transport, ITimeSource time,
        RoundTrips roundTrips, ulong firstId, NodeFailure failure, CallWorkers workers, int number)
        : base($"calls-{number}", failure)
    {
        (RoundTrips, Number, _workers) = (roundTrips, number, workers);
        (_self, _timeLimit, _view, _time) = (options.Id, options.LeaderTimeout, view, time);
        _lastId = (firstId >> 1) / (ulong)workers.All.Count * (ulong)workers.All.Count + (ulong)number;
        (_transport, _frames, _advance) = (transport, new OutgoingFrames(transport), Advance);
        _isolation = new Isolation(options.Id, view, roundTrips);
        _inbox = new Inbox<Action>(this);
    }

    /// <summary>The measured round-trip times, for callers whose time limits span several calls.</summary>
    public RoundTrips RoundTrips { get; }

    public int Number { get; }

    /// <summary>Returns the worker of a group. Calls on behalf of clients use it, to spread over the threads.</summary>
    public GroupCalls For(GroupId group) => _workers.Of(group);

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
        var call = new OutgoingCall(NextId(), group, command, deadline, retry, completed)
        {
            LeaderWaitDeadline = _time.Now + _timeLimit,
            Hint = leader != NodeId.None ? leader : RemoteLeaderOf(group),
        };
        _calls.Add(call);
    });

    /// <summary>Like <see cref="Call"/>, but fails as soon as this node is isolated.</summary>
    public void CallForClient(GroupId group, GroupCommand command, MonotonicTime deadline, CallRetry retry,
        Action<LogIndex, CommandResult, NodeError?> completed) => _inbox.Post(() =>
    {
        var call = new OutgoingCall(NextId(), group, command, deadline, retry, completed)
        {
            IsForClient = true, LeaderWaitDeadline = _time.Now + _timeLimit, Hint = RemoteLeaderOf(group),
        };
        _calls.Add(call);
    });

    /// <summary>Sends one of the <see cref="GroupQueries"/> to the group's leader. Thread-safe.</summary>
    public void Query(GroupId group, GroupQuery query, MonotonicTime deadline,
        Action<LogIndex, CommandResult, NodeError?> completed) => _inbox.Post(() =>
    {
        var call = new OutgoingCall(NextId(), group, command: null, deadline, CallRetry.UntilAnswered, completed)
        {
            Query = query, LeaderWaitDeadline = _time.Now + _timeLimit, Hint = RemoteLeaderOf(group),
        };
        _calls.Add(call);
    });

    /// <summary>Like <see cref="Query"/>, but fails as soon as this node is isolated.</summary>
    public void QueryForClient(GroupId group, GroupQuery query, MonotonicTime deadline,
        Action<LogIndex, CommandResult, NodeError?> completed) => _inbox.Post(() =>
    {
        var call = new OutgoingCall(NextId(), group, command: null, deadline, CallRetry.UntilAnswered, completed)
        {
            Query = query, IsForClient = true, LeaderWaitDeadline = _time.Now + _timeLimit,
            Hint = RemoteLeaderOf(group),
        };
        _calls.Add(call);
    });

    /// <summary>
    /// Sends a query that needs no leader to one node, and does not resend it if it is lost. Thread-safe.
    /// </summary>
    public void QueryNode(NodeId node, GroupQuery query, MonotonicTime deadline,
        Action<LogIndex, CommandResult, NodeError?> completed) => _inbox.Post(() =>
    {
        var call = new OutgoingCall(NextId(), GroupId.Meta, command: null, deadline, CallRetry.WhenRefused, completed)
        {
            Query = query, LeaderWaitDeadline = deadline, Hint = node, IsForOneNode = true,
        };
        _calls.Add(call);
    });

    /// <summary>Runs an action on this worker, after all previously posted work. Thread-safe.</summary>
    public void Post(Action work) => _inbox.Post(work);

    /// <summary>Handles the calls and replies in a frame that the transport has received.</summary>
    public void Received(NodeId from, IEnumerable<GroupCall> calls,
        IEnumerable<GroupCallReply> replies) => _inbox.Post(() =>
    {
        foreach (var call in calls) Serve(from, call);
        foreach (var reply in replies)
        {
            if (_calls.Find(reply.CallId) is not { } call) continue;
            if (reply.Error is null && _view().Find(call.Group) is null) _remoteLeaders[call.Group] = from;
            if (reply.Error is null) Applied(call, new LogIndex(reply.Index), CallCodec.Result(reply), from);
            else Refused(call, CallCodec.Error(reply.Error));
        }
    });

    /// <summary>Called by the transport when frames sent to the node may have been lost.</summary>
    public void Unreachable(NodeId node) => _inbox.Post(() =>
    {
        foreach (var call in _calls.FindAll(call => call.SentTo == node))
            LoseAttempt(call, $"the connection to node {node} was lost");
    });

    protected override MonotonicTime? RunIteration()
    {
        foreach (var work in _inbox.Drain()) work();
        var now = _time.Now;
        _calls.HandleDue(now, _advance);
        var next = _interceptor?.Tick(now);
        _frames.Send();
        return _calls.NextDue is { } due && (next is null || due < next) ? due : next;
    }

    private ulong NextId() => _lastId += (ulong)_workers.All.Count;

    private NodeId RemoteLeaderOf(GroupId group) =>
        _view().Find(group) is null ? _remoteLeaders.GetValueOrDefault(group) : NodeId.None;

    private void Advance(OutgoingCall call, MonotonicTime now)
    {
        if (call.Deadline <= now) Complete(call, LogIndex.None, default, InTime(call));
        else if (call.IsForClient && _isolation.Check(call.Group, now) is { } isolated)
            Complete(call, LogIndex.None, default, isolated with { OutcomeUnknown = call.MayBeProposed });
        else if (call.SentTo != NodeId.None && call.Retry == CallRetry.WhenRefused) CheckAttempt(call, now);
        else if (call.LeaderWaitDeadline <= now && !KnowsLeader(call))
            Complete(call, LogIndex.None, default, Leaderless(call));
        else Make(call, now);
    }

    /// <summary>
    /// Gives up an attempt that must not be repeated if its node is unresponsive or has been replaced as the leader.
    /// That takes two checks in a row, so that a leader which has just handed over can still respond.
    /// </summary>
    private void CheckAttempt(OutgoingCall call, MonotonicTime now)
    {
        var leader = call.IsForOneNode ? NodeId.None : KnownLeaderOf(call.Group);
        var isReplaced = leader != NodeId.None && leader != call.SentTo && leader != call.LeaderWhenSent;
        var seemsLost = call.SentTo != _self && (isReplaced || RoundTrips.Unresponsive.Contains(call.SentTo));
        if (seemsLost && call.SeemedLost) LoseAttempt(call, $"node {call.SentTo} has stopped responding");
        else _calls.Schedule(call, now + RoundTrips.Stretch(ResendAfter));
        call.SeemedLost = seemsLost;
    }

    private void LoseAttempt(OutgoingCall call, string cause)
    {
        _remoteLeaders.Remove(call.Group);
        Refused(call, new NodeError(NodeErrorCode.Unavailable, cause) { OutcomeUnknown = true });
    }

    private void Make(OutgoingCall call, MonotonicTime now)
    {
        if (_view().Map?.WasRemoved(call.Group) == true)
        {
            CompleteForRemovedGroup(call);
            return;
        }
        if (++call.Attempts > 1) _remoteLeaders.Remove(call.Group);
        call.HasLostAttempt |= call.SentTo != NodeId.None;
        call.SentTo = NodeId.None;
        var target = _view().NodeToAsk(call.Group, _self, call.Hint, call.Attempts);
        call.Hint = NodeId.None;
        if (target == NodeId.None)
        {
            _calls.Schedule(call, now + RetryAfterMax);
            call.LastError = Leaderless(call);
            return;
        }
        if (target != _self && !IsWorthAsking(target, call))
        {
            Refused(call, new NodeError(NodeErrorCode.Unavailable, $"node {target} is unreachable"));
            return;
        }
        _calls.Schedule(call, now + RoundTrips.Stretch(ResendAfter));
        (call.SentTo, call.LeaderWhenSent, call.SeemedLost) = (target, KnownLeaderOf(call.Group), false);
        call.MayBeProposed = call.Command is not null;
        if (target == _self)
            ServeHere(call.Group, call.Command, call.Query, call.Deadline,
                (index, result, error) => _inbox.Post(() => Answered(call, index, result, error)));
        else
            _frames.To(target).Calls.Add(
                new GroupCall
                {
                    CallId = call.Id, GroupId = call.Group.Value, Command = call.Command, Query = call.Query,
                    TimeoutMs = Milliseconds(call.Deadline - now),
                });
    }

    /// <summary>
    /// An attempt that is never sent can safely be repeated. Without a local replica the target is a guess, so the
    /// first attempts also skip unresponsive nodes. Later ones do not, because such a node may just have recovered.
    /// </summary>
    private bool IsWorthAsking(NodeId target, OutgoingCall call) => _transport.IsConnected(target)
        && (!RoundTrips.Unresponsive.Contains(target) || _view().Find(call.Group) is not null
            || call.Attempts > RoundTrips.Unresponsive.Count + 1);

    private NodeId KnownLeaderOf(GroupId group) => _view().Find(group)?.View.Leader ?? NodeId.None;

    private bool KnowsLeader(OutgoingCall call) => call.Hint != NodeId.None || KnownLeaderOf(call.Group) != NodeId.None;

    private void CompleteForRemovedGroup(OutgoingCall call)
    {
        if (RemovedGroupAnswers.To(call) is { } answer) Complete(call, LogIndex.None, answer, null);
        else
            Complete(call, LogIndex.None, default,
                new NodeError(NodeErrorCode.Unavailable, $"group {call.Group} was removed with its keyspace")
                {
                    OutcomeUnknown = call.MayBeProposed,
                });
    }

    private void Answered(OutgoingCall call, LogIndex index, CommandResult result, NodeError? error)
    {
        if (_calls.Find(call.Id) is null) return;
        if (error is null) Applied(call, index, result, _self);
        else Refused(call, error);
    }

    /// <summary>Completes a call with its result, or repeats the call while its lease is closing.</summary>
    private void Applied(OutgoingCall call, LogIndex index, in CommandResult result, NodeId leader)
    {
        if (result.Status != CommandStatus.LeaseClosing)
        {
            var isInDoubt = call.HasLostAttempt && call.Command is not null && result.Status != CommandStatus.Ok;
            Complete(call, index, result with { HasUnansweredAttempt = isInDoubt }, null);
            return;
        }
        if (call.Command?.RevokeLease is { Continues: false } revoke)
        {
            // The revocation has begun, so a later error must not claim that nothing changed.
            call.HasLostAttempt = call.MayBeProposed = true;
            call.Command = new GroupCommand { RevokeLease = new RevokeLease(revoke) { Continues = true } };
        }
        Refused(call, new NodeError(NodeErrorCode.Unavailable,
            $"group {call.Group} is waiting for the other groups that use the lease") { LeaderNode = leader });
    }

    private void Refused(OutgoingCall call, NodeError error)
    {
        if (error.OutcomeUnknown) call.HasLostAttempt = true;
        else if (!call.HasLostAttempt) call.MayBeProposed = false;
        var again = error.OutcomeUnknown
            ? call.Retry == CallRetry.UntilAnswered
            : error.Code is NodeErrorCode.NotLeader or NodeErrorCode.Unavailable or NodeErrorCode.ResourceExhausted;
        if (!again || call.IsForOneNode)
        {
            Complete(call, LogIndex.None, default, call.MayBeProposed ? error with { OutcomeUnknown = true } : error);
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
        _calls.Schedule(call, _time.Now + (wait < RetryAfterMax ? wait : RetryAfterMax));
    }

    private void Complete(OutgoingCall call, LogIndex index, in CommandResult result, NodeError? error)
    {
        if (_calls.Remove(call)) call.Completed(index, result, error);
    }

    private void Serve(NodeId from, GroupCall call)
    {
        if (call is { Query: null, Command: null or { CommandCase: GroupCommand.CommandOneofCase.None } })
        {
            _frames.To(from).Replies.Add(
                CallCodec.Reply(call.CallId, LogIndex.None, default,
                    new NodeError(NodeErrorCode.InvalidArgument,
                        "this node does not support the command; it may run an earlier release")));
            return;
        }
        var deadline = _time.Now + TimeSpan.FromMilliseconds(call.TimeoutMs);
        ServeHere(new GroupId(call.GroupId), call.Command, call.Query, deadline,
            (index, result, error) =>
                _inbox.Post(() => _frames.To(from).Replies.Add(CallCodec.Reply(call.CallId, index, result, error))));
    }

    private void ServeHere(GroupId group, GroupCommand? command, GroupQuery? query, MonotonicTime deadline,
        Action<LogIndex, CommandResult, NodeError?> completed)
    {
        if (query is null) ProposeHere(group, command!, deadline, completed);
        else if (!query.HasCopiesOfEntry) _queries!.Serve(query, Answer);
        else if (_view().Find(group) is not { } replica) Answer(default, NoReplica(group));
        else
            replica.Loop.Post(
                LoopInput.CountCopies(replica, new ReplicationCountRequest(new LogIndex(query.CopiesOfEntry), Answer)));

        void Answer(CommandResult result, NodeError? error) => completed(LogIndex.None, result, error);
    }

    private static NodeError NoReplica(GroupId group) =>
        new(NodeErrorCode.NotLeader, $"this node has no replica of group {group}");

    private void ProposeHere(GroupId group, GroupCommand command, MonotonicTime deadline,
        Action<LogIndex, CommandResult, NodeError?> completed)
    {
        if (For(group) is var owner && owner != this)
        {
            owner.Post(() => owner.ProposeHere(group, command, deadline, completed));
            return;
        }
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
        foreach (var call in _calls.FindAll(static _ => true))
            Complete(call, LogIndex.None, default, error with { OutcomeUnknown = call.MayBeProposed });
    }
}
