using Google.Protobuf;
using KvStore.Node.Forwarding;
using KvStore.Node.Peer;
using KvStore.Simulation.Running;
using KvStore.Simulation.World;

namespace KvStore.Simulation.Clients;

/// <summary>
/// Sends client calls through another node, which forwards them to the target in peer frames. A frame carries only a
/// number that identifies the call. This class checks that each call is served at most once, is never served after it
/// was refused, and receives its own reply.
/// </summary>
internal sealed class ForwardedCalls(SimulationRun run)
{
    public const string Name = "forwarding";

    private readonly VirtualRandom _random = VirtualRandom.Stream(run.Seed, Name);

    /// <summary>The handlers of the calls that have been neither served nor refused.</summary>
    private readonly Dictionary<ByteString, Action<IncomingCall>> _unserved = [];
    private long _calls;

    /// <summary>
    /// Starts the node's forwarder, unless it has already been started in the node's current process.
    /// </summary>
    public void Prepare(VirtualNode node)
    {
        if (node.Node.Forwarder.Host is null && !node.Workers.IsStopped)
            node.Node.Forwarder.Start(new VirtualForwardingHost(run.Cluster, node, Serve));
    }

    /// <summary>Returns the node that forwards a call to the target, or null if the client calls directly.</summary>
    public VirtualNode? PickEntry(VirtualNode target) =>
        _random.Pick(run.Cluster.Nodes) is var entry && entry != target && entry.IsUp ? entry : null;

    /// <param name="sendDirectly">Simulates the gRPC call that a node makes when it cannot forward the call in a peer
    /// frame.</param>
    public async void Forward<T>(VirtualNode entry, VirtualNode target, TimeSpan timeLimit,
        Action<VirtualNode, Action<Reply<T>>> request, Action<Reply<T>> answer, Action sendDirectly)
    {
        var (number, life) = (ByteString.CopyFromUtf8($"{++_calls}"), entry.Life);
        var result = Reply<T>.Lost;
        _unserved.Add(number, incoming =>
        {
            var host = target.Node.Forwarder.Host!;
            incoming.Token.Register(() => host.Defer(() => incoming.Reply(new() { Outcome = ForwardingOutcome.Lost })));
            request(target, served =>
            {
                if (result.IsLost) result = served;
                host.Defer(() => incoming.Reply(new() { Response = number }));
            });
        });
        try
        {
            var forwarder = entry.Node.Forwarder;
            var call = new ForwardedCall { Request = number, TimeoutMs = (uint)timeLimit.TotalMilliseconds };
            var pending = forwarder.TryReach(target.Id)
                ? forwarder.TryForward(target.Id, call, forwarder.DetectLossOf(target.Id, asLeaderOf: null)) : null;
            var reply = pending is null ? null : await AwaitAsync(pending, entry, timeLimit);
            if (life.HasEnded) return;
            if (reply is null or { Outcome: ForwardingOutcome.Refused })
            {
                if (!_unserved.Remove(number)) run.Findings.Report(Name, "a call was both served and refused");
                sendDirectly();
                return;
            }
            var isAnswered = reply.Outcome == ForwardingOutcome.Answered;
            if (isAnswered && reply.Response != number) run.Findings.Report(Name, "a call got the reply of another");
            run.Count(isAnswered ? "calls forwarded in frames" : "forwarded calls given up");
            answer(isAnswered ? result : Reply<T>.Lost);
        }
        catch (LifeEndedException)
        {
            run.Cluster.Trace.Line(() => $"node {entry.Id} died while it forwarded a call");
        }
    }

    /// <summary>
    /// Waits for the reply to a forwarded call. Half of the calls are cancelled at the time limit, and the others rely
    /// on their deadline.
    /// </summary>
    private async Task<ForwardedReply> AwaitAsync(PendingCall pending, VirtualNode entry, TimeSpan timeLimit)
    {
        var completed = run.Answers.Watch<bool>(entry, static _ => { });
        if (_random.Chance(50)) run.Cluster.Clock.After(timeLimit, () => entry.WhenThawed(pending.Cancel));
        var reply = await pending.Task;
        completed(default);
        return reply;
    }

    private void Serve(IncomingCall call)
    {
        if (_unserved.Remove(call.Request.Request, out var serve)) serve(call);
        else run.Findings.Report(Name, "a call was served twice, or after it had been refused");
    }
}
