using Grpc.Core;
using KvStore.Node;
using KvStore.Node.Time;
using KvStore.Protocol;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Requests;

namespace KvStore.Server.Routes;

/// <summary>
/// Where one request goes that a group has to answer: here, to the group's leader, or, when this node can hear of none,
/// to the group's other nodes in turn. What certainly was not done is tried again, but no longer than elections take:
/// then the caller is told, who may know a node that hears of more.
/// </summary>
internal sealed class LeaderSearch(KvNode node, ITimeSource time, ServerCallContext context, FirstGuesses guesses,
    Forwarding forwarding = Forwarding.Once)
{
    private static readonly TimeSpan PauseMin = TimeSpan.FromMilliseconds(5), PauseMax = TimeSpan.FromMilliseconds(100);

    private readonly bool _staysHere = forwarding == Forwarding.Once && Router.IsForwarded(context);
    private readonly MonotonicTime _until = time.Now
        + (CallTime.Left(context) is var left && left < node.LeaderPatience ? left : node.LeaderPatience);
    private NodeId _hint;
    private int _refusals;
    private int? _firstGuess;
    private (GroupId Group, int Guess) _asked;

    /// <summary>The node to ask; this one: it answers itself.</summary>
    /// <exception cref="NodeException">No node is known that could know.</exception>
    public NodeId Next(GroupId group, ReplicaWanted wanted = ReplicaWanted.Leader)
    {
        if (_staysHere || node.Leads(group)) return node.Id;
        if (wanted == ReplicaWanted.Any && node.Hears(group)) return node.Id;
        _asked = (group, (_firstGuess ??= guesses.Of(group)) + _refusals);
        if (node.NodeToAsk(group, _hint, _asked.Guess) is var next && next != NodeId.None && next != node.Id)
            return next;
        throw new NodeException(
            new NodeError(NodeErrorCode.Unavailable,
                $"group {group} has no leader that this node knows of; nothing was proposed")
            {
                RetryAfter = TimeSpan.FromMilliseconds(50),
            });
    }

    /// <summary>Waits until it is worth while to try again.</summary>
    /// <exception cref="RpcException">It is not, or no longer.</exception>
    public async Task RefusedAsync(NodeError error)
    {
        var mayChange = error is { OutcomeUnknown: false, Code: NodeErrorCode.NotLeader or NodeErrorCode.Unavailable };
        if (!mayChange || _staysHere || time.Now >= _until) throw Errors.ToRpc(error);
        var isNews = error.LeaderNode != NodeId.None && error.LeaderNode != node.Id && error.LeaderNode != _hint;
        _hint = error.LeaderNode != node.Id ? error.LeaderNode : NodeId.None;
        if (_refusals++ == 0 && isNews) return;
        var pause = PauseMin * (1 << Math.Min(_refusals, 5));
        await Task.Delay(pause < PauseMax ? pause : PauseMax, context.CancellationToken).ConfigureAwait(false);
    }

    /// <summary>As <see cref="RefusedAsync(NodeError)"/>, of a node that was asked.</summary>
    public Task RefusedAsync(RpcException error, CallEffect effect)
    {
        if (_firstGuess is not null) guesses.Failed(_asked.Group, _asked.Guess, error);
        if (error.Trailers.GetValueBytes(Errors.Trailer) is { } trailer)
        {
            var told = Error.Parser.ParseFrom(trailer);
            // Anything else is the caller's to see as it came.
            if (told is not { OutcomeUnknown: false, Code: ErrorCode.NotLeader or ErrorCode.Unavailable }) throw error;
            return RefusedAsync(
                new NodeError((NodeErrorCode)told.Code, told.Message)
                {
                    LeaderNode = new NodeId(told.LeaderNode), RetryAfter = TimeSpan.FromMilliseconds(told.RetryAfterMs),
                });
        }
        if (error.StatusCode != StatusCode.Unavailable) throw error;
        return RefusedAsync(
            new NodeError(NodeErrorCode.Unavailable,
                $"the node that was asked cannot be reached: {error.Status.Detail}")
            {
                OutcomeUnknown = effect == CallEffect.Writes && !NodeChannel.NeverSent(error),
            });
    }
}

/// <summary>How often a request may be passed on.</summary>
internal enum Forwarding
{
    Once,
    /// <summary>A request that was passed on is passed on again, to another group.</summary>
    Again,
}

/// <summary>Whose answer will do.</summary>
internal enum ReplicaWanted { Leader, Any }

/// <summary>What a call whose answer got lost may have done.</summary>
internal enum CallEffect { Reads, Writes }
