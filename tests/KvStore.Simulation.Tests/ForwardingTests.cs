using Google.Protobuf;
using KvStore.Node.Forwarding;
using KvStore.Node.Peer;
using KvStore.Simulation.World;

namespace KvStore.Simulation.Tests;

/// <summary>Tests call forwarding between two nodes. Each test supplies the replies of the target node.</summary>
public sealed class ForwardingTests : IDisposable
{
    private static readonly TimeSpan Moment = TimeSpan.FromMilliseconds(20), Limit = TimeSpan.FromSeconds(10);

    private readonly List<IncomingCall> _served = [];
    private VirtualCluster _cluster = null!;

    private VirtualNode Target => _cluster.Nodes[1];

    private Forwarder Forwarder => _cluster.Nodes[0].Node.Forwarder;

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void Concurrent_calls_share_a_frame_and_get_their_own_replies_in_any_order()
    {
        Connect();
        var batches = new List<int>();
        _cluster.Network.Sent = (_, _, frame) => batches.Add(frame.Forwarding?.Calls.Count ?? 0);
        var calls = Enumerable.Range(1, 100).Select(bytes => Forward(bytes: bytes)!).ToList();
        _cluster.RunFor(Moment);
        foreach (var call in Enumerable.Reverse(_served)) call.Reply(new() { Response = call.Request.Request });

        Assert.Equal(Enumerable.Range(1, 100), calls.Select(call => _cluster.Run(call.Task).Response.Length));
        Assert.Equal([1, 99], batches.Where(count => count > 0));
    }

    [Fact]
    public void A_duplicated_frame_is_served_once_even_if_the_receiver_has_restarted()
    {
        Connect();
        ForwardingBatch? sent = null;
        _cluster.Network.Sent = (_, _, frame) => sent ??= frame.Forwarding;
        var call = Forward()!;
        _cluster.RunFor(Moment);
        Repeat();
        Target.Kill();
        Target.Start();
        Serve(Target);
        Repeat();

        Assert.Single(_served);
        Assert.Equal(ForwardingOutcome.Lost, _cluster.Run(call.Task).Outcome);

        void Repeat()
        {
            Target.Node.Forwarder.Received(_cluster.Nodes[0].Id, sent!, new(null, null));
            _cluster.RunFor(Moment);
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_call_whose_request_or_reply_is_dropped_is_reported_lost_and_not_sent_again(bool dropsRequest)
    {
        Connect();
        var slow = Forward()!;
        _cluster.RunFor(Moment);
        _cluster.Network.Filter = (_, _, frame) => frame.Forwarding is not { } batch
            || (dropsRequest ? batch.Calls.Count : batch.Replies.Count) == 0;
        var call = Forward()!;
        _cluster.RunFor(Moment);
        if (!dropsRequest) _served[1].Reply(new());
        _cluster.RunFor(Moment);
        _cluster.Network.Filter = null;

        Assert.Equal(ForwardingOutcome.Lost, _cluster.Run(call.Task).Outcome);
        Assert.Equal(dropsRequest ? 1 : 2, _served.Count);
        Assert.False(slow.Task.IsCompleted);
    }

    [Fact]
    public void A_cancellation_reaches_the_handler_and_a_deadline_holds_on_both_sides_without_a_connection()
    {
        Connect();
        var (cancelled, timed) = (Forward()!, Forward(timeoutMs: 1000)!);
        cancelled.Cancel();
        _cluster.RunFor(Moment);
        Assert.Equal(ForwardingOutcome.Cancelled, _cluster.Run(cancelled.Task).Outcome);
        Assert.Equal([true, false],
            _served.OrderBy(call => call.Request.Id).Select(call => call.IsCancellationRequested));

        _cluster.Network.Filter = (_, _, frame) => frame.Forwarding is null;
        Assert.Equal(ForwardingOutcome.Expired, _cluster.Run(timed.Task).Outcome);
        _cluster.RunUntil(() => _served.All(call => call.IsCancellationRequested), Limit);
    }

    [Fact]
    public void A_large_response_is_released_if_its_fetch_fails_or_a_cancellation_crosses_its_ticket()
    {
        Connect();
        var (unfetched, crossing, kept) = (Forward()!, Forward()!, Forward()!);
        _cluster.RunFor(Moment);
        foreach (var call in _served) call.Reply(new() { Ticket = "ticket" });
        crossing.Cancel();
        _cluster.Run(Task.WhenAll(unfetched.Task, kept.Task));
        unfetched.DiscardResponse();
        _cluster.RunFor(Moment);

        Assert.Equal([true, true, false],
            _served.OrderBy(call => call.Request.Id).Select(call => call.IsCancellationRequested));
    }

    [Theory]
    [InlineData(1, CallsToPeer.CallsMax)]
    [InlineData(16_000, CallsToPeer.BytesMax / 16_000)]
    public void A_frozen_peer_holds_a_limited_number_of_calls_which_are_then_lost(int bytes, int accepted)
    {
        Connect();
        Target.Freeze(TimeSpan.FromMinutes(1));
        var calls = Enumerable.Range(0, accepted + 1).Select(_ => Forward(bytes: bytes)).OfType<PendingCall>().ToList();

        Assert.Equal(accepted, calls.Count);
        Assert.All(calls, call => Assert.Equal(ForwardingOutcome.Lost, _cluster.Run(call.Task).Outcome));
        Assert.False(Forwarder.TryReach(Target.Id));
    }

    [Fact]
    public void A_peer_whose_handlers_ignore_cancellations_refuses_further_calls()
    {
        Connect();
        while (_served.Count < CallsFromPeer.CallsMax)
        {
            for (var i = 0; i < CallsToPeer.CallsMax; i++) Forward()!.Cancel();
            _cluster.RunFor(Moment);
        }

        Assert.Equal(ForwardingOutcome.Refused, _cluster.Run(Forward()!.Task).Outcome);
    }

    [Fact]
    public void A_broken_connection_loses_the_pending_calls_and_requires_a_new_greeting()
    {
        Connect();
        var call = Forward()!;
        Forwarder.Unreachable(Target.Id);

        Assert.Null(Forward());
        Assert.Equal(ForwardingOutcome.Lost, _cluster.Run(call.Task).Outcome);
        _cluster.RunUntil(() => Forwarder.TryReach(Target.Id), Limit);
    }

    [Fact]
    public void A_stopping_peer_finishes_its_calls_and_refuses_new_ones()
    {
        Connect();
        var running = Forward()!;
        _cluster.RunFor(Moment);
        Target.Node.Forwarder.RefuseNewCalls();

        Assert.Equal(ForwardingOutcome.Refused, _cluster.Run(Forward()!.Task).Outcome);
        Assert.False(Forwarder.TryReach(Target.Id));
        Assert.Single(_served).Reply(new());
        Assert.Equal(ForwardingOutcome.Answered, _cluster.Run(running.Task).Outcome);
    }

    private void Connect()
    {
        _cluster = VirtualCluster.Started(seed: 1);
        foreach (var node in _cluster.Nodes) Serve(node);
        _cluster.RunUntil(() => Forwarder.TryReach(Target.Id), Limit);
    }

    private void Serve(VirtualNode node) =>
        node.Node.Forwarder.Start(new VirtualForwardingHost(_cluster, node, _served.Add));

    private PendingCall? Forward(int bytes = 1, uint timeoutMs = 0) => Forwarder.TryForward(Target.Id,
        new ForwardedCall { Request = ByteString.CopyFrom(new byte[bytes]), TimeoutMs = timeoutMs },
        Forwarder.DetectLossOf(Target.Id, asLeaderOf: null));
}
