using Grpc.Core;
using KvStore.Node;
using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Protocol;
using KvStore.Raft;
using KvStore.Server.Methods;
using KvStore.Server.Requests;

namespace KvStore.Server.Forwarding;

/// <summary>
/// Chooses the node for each attempt of one request: this node, the group's leader or, if no leader is known, the
/// group's other nodes in turn. An attempt that certainly had no effect is retried for about as long as an election
/// takes. After that the caller gets the error, because it may know a better-connected node. An isolated node
/// returns the error at once.
/// </summary>
internal sealed class LeaderSearch(KvNode node, ITimeSource time, RequestContext context, PreferredNodes guesses,
    ForwardingRule forwarding = ForwardingRule.Once)
{
    private static readonly TimeSpan PauseMin = TimeSpan.FromMilliseconds(5), PauseMax = TimeSpan.FromMilliseconds(100);

    private readonly bool _staysHere = forwarding == ForwardingRule.Once && context.IsForwarded;
    private MonotonicTime _until = EndOfRetries(node, time, context);
    private bool _hasLostAttempt;
    private bool _hasMetCorruption;
    private GroupId? _group;
    private NodeId _hint;
    private int _refusals;
    private bool _hasMoved;
    private int? _firstGuess;
    private (GroupId Group, int Guess) _asked;

    /// <inheritdoc cref="Router.Timers"/>
    public TimeProvider Timers { get; init; } = Ambient.Time;

    /// <summary>The failure of an attempt that may have written, after which the write was sent again.</summary>
    public NodeError? LostWrite { get; private set; }

    /// <summary>Returns the node to try next. The local node's id means that the request is served locally.</summary>
    /// <exception cref="NodeException">No node is known that could serve the request.</exception>
    public NodeId Next(GroupId group, ReplicaRequirement wanted = ReplicaRequirement.Leader)
    {
        _group = group;
        if (_staysHere || node.Leads(group)) return node.Id;
        if (wanted == ReplicaRequirement.Any && node.RunsReplica(group)) return node.Id;
        ThrowIfIsolated(group);
        _asked = (group, (_firstGuess ??= guesses.Of(group)) + _refusals);
        if (!node.RunsReplica(group)) AvoidUnresponsive();
        if (node.NodeToAsk(group, _hint, _asked.Guess) is var next && next != NodeId.None && next != node.Id)
            return next;
        throw new NodeException(
            new NodeError(NodeErrorCode.Unavailable,
                $"group {group} has no leader known to this node; nothing was proposed, so the request can be retried")
            {
                RetryAfter = TimeSpan.FromMilliseconds(50),
            });
    }

    /// <summary>
    /// Lets later requests start with the node that has served this one after a refusal. A node without a replica of
    /// the group has no other way to learn its leader.
    /// </summary>
    public void RememberServer(NodeId server)
    {
        if (_refusals == 0) return;
        for (var guess = 0; guess < node.Map?.Find(_asked.Group)?.Replicas.Count; guess++)
            if (node.NodeToAsk(_asked.Group, NodeId.None, guess) == server) guesses.Prefer(_asked.Group, guess);
    }

    /// <summary>Waits for the backoff before the next attempt.</summary>
    /// <exception cref="NodeException">The error is not retryable, or the time for retries is over.</exception>
    public async Task RefusedAsync(NodeError error)
    {
        var mayChange = error is { OutcomeUnknown: false, Code: NodeErrorCode.NotLeader or NodeErrorCode.Unavailable };
        if (!_hasMetCorruption && ReadFailures.NamesUnreadableKey(error)) LeaveTimeForError();
        if (!mayChange || _staysHere || time.Now >= _until || ReadFailures.NamesLostKey(error))
            throw new NodeException(error);
        if (_group is { } group) ThrowIfIsolated(group);
        var isNews = error.LeaderNode != NodeId.None && error.LeaderNode != node.Id && error.LeaderNode != _hint;
        _hint = error.LeaderNode != node.Id ? error.LeaderNode : NodeId.None;
        if (_refusals++ == 0 && isNews) return;
        var pause = PauseMin * (1 << Math.Min(_refusals, 5));
        await Task.Delay(pause < PauseMax ? pause : PauseMax, Timers, context.CancellationToken).ConfigureAwait(false);
    }

    /// <summary>Prepares the next attempt of a request without a route, whose range has been replaced.</summary>
    /// <exception cref="NodeException">The time for retries is over.</exception>
    public async Task MovedAsync(NodeError error)
    {
        if (time.Now >= _until) throw new NodeException(new NodeError(NodeErrorCode.Unavailable, error.Message));
        (_hint, _firstGuess, _refusals) = (NodeId.None, null, 0);
        // Retry immediately the first time, because this node's map normally has the new range by the time of the
        // refusal.
        if (_hasMoved) await Task.Delay(PauseMin, Timers, context.CancellationToken).ConfigureAwait(false);
        _hasMoved = true;
    }

    /// <summary>Like <see cref="RefusedAsync(NodeError)"/>, but for the error of a forwarded request.</summary>
    public Task RefusedAsync(RpcException error, CallEffect effect)
    {
        if (_firstGuess is not null) guesses.Failed(_asked.Group, _asked.Guess, error);
        var reported = Errors.Of(error);
        var refusal = reported ?? (error.StatusCode != StatusCode.Unavailable ? null
            : new NodeError(NodeErrorCode.Unavailable,
                $"the node to which the request was forwarded is unreachable: {error.Status.Detail}")
            {
                OutcomeUnknown = effect is CallEffect.Writes or CallEffect.RepeatableWrite
                    && !NodeChannel.NeverSent(error),
            });
        // All other errors are returned to the caller unchanged.
        if (refusal is not { Code: NodeErrorCode.NotLeader or NodeErrorCode.Unavailable }) throw error;
        if (refusal.OutcomeUnknown && effect == CallEffect.RepeatableWrite)
            (LostWrite, refusal) = (refusal, refusal with { OutcomeUnknown = false });

        var isLost = reported is null && !NodeChannel.NeverSent(error);
        if (isLost && effect == CallEffect.IdempotentChange) LostWrite = refusal with { OutcomeUnknown = true };
        // Waiting for a frozen node may have used up the time for retries, so that time starts again, but only once.
        if (isLost && !_hasLostAttempt) (_hasLostAttempt, _until) = (true, EndOfRetries(node, time, context));
        return refusal.OutcomeUnknown && reported is not null ? throw error : RefusedAsync(refusal);
    }

    /// <summary>
    /// Limits the retries to half of the caller's remaining time. The corrupt record may be fetched by then, and
    /// otherwise the error that names its key must arrive before the caller's deadline.
    /// </summary>
    private void LeaveTimeForError()
    {
        _hasMetCorruption = true;
        var (now, half) = (time.Now, CallTimeLimit.Left(context) / 2);
        if (half < _until - now) _until = now + half;
    }

    private void ThrowIfIsolated(GroupId group)
    {
        if (node.Isolation.Check(group, time.Now) is { } isolated) throw new NodeException(isolated);
    }

    private static MonotonicTime EndOfRetries(KvNode node, ITimeSource time, RequestContext context) =>
        time.Now + (CallTimeLimit.Left(context) is var left && left < node.LeaderTimeout ? left : node.LeaderTimeout);

    /// <summary>Skips the hint and the guesses that name unresponsive nodes, unless all guesses do.</summary>
    private void AvoidUnresponsive()
    {
        var unresponsive = node.RoundTrips.Unresponsive;
        if (unresponsive.Count == 0) return;
        for (var guess = _asked.Guess; guess <= _asked.Guess + unresponsive.Count; guess++)
        {
            if (unresponsive.Contains(node.NodeToAsk(_asked.Group, NodeId.None, guess))) continue;
            (_asked.Guess, _hint) = (guess, unresponsive.Contains(_hint) ? NodeId.None : _hint);
            return;
        }
    }
}

/// <summary>How many times a request may be forwarded.</summary>
internal enum ForwardingRule
{
    Once,
    /// <summary>A forwarded request may be forwarded again, to another group.</summary>
    Again,
}

/// <summary>The replicas that may serve a request.</summary>
internal enum ReplicaRequirement { Leader, Any }
