using System.Text;
using KvStore.Node;
using KvStore.Node.Watches;
using KvStore.Simulation.Checks;
using KvStore.Simulation.CrossGroup;
using KvStore.Simulation.World;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Simulation.Clients;

/// <summary>
/// Follows one watch like the SDK. It resumes at any node after the last delivered revision when the node dies, the
/// connection breaks or the node cancels the watch. Sometimes it reads slowly, or abandons a watch without closing it.
/// </summary>
internal sealed class WatchFollower(SimulatedClient client, WatchCheck check)
{
    /// <summary>Runs until the watch is over or <paramref name="isDone"/> returns true.</summary>
    public async Task FollowAsync(WatchLeg leg, Func<bool> isDone)
    {
        while (!leg.IsOver && !isDone() && !client.Run.IsHalted)
        {
            var node = client.Random.Pick(client.Run.Cluster.Nodes);
            var asked = leg.First == 0 ? leg.Query.From?.Value : leg.Position + 1;
            var key = Encoding.UTF8.GetString(leg.Query.Start.Span);
            var range = client.Map.RangeOf(key)!;
            var acknowledged = client.Run.Freshness.Expect(range.Id, ReadConsistency.Follower, default, key).Value;
            var (consumer, life, called) = (new Consumer(), node.Life, client.Time);
            var query = leg.Query with
            {
                Route = new RangeRoute(range.Id, range.Epoch), From = asked is { } from ? new Revision(from) : null,
            };
            var reply =
                await client.Run.ClientNetwork.CallAsync<Watch>(node,
                    TimeSpan.FromMilliseconds(300 + client.Random.Next(900)),
                    (at, answer) => Open(at, query, consumer, answer));
            if (reply.IsAnswered)
            {
                // Look up the range in the newest cluster map. A stale replica may serve an older range than the one
                // that the watch has already reached.
                leg.Range = client.Run.RangeOf(key)!.Id;
                check.Opened(leg, reply.Answer!.First.Value, acknowledged);
                if (asked is null && client.Run.CrossesGroups) CheckStartByKey(leg, called);
                await ConsumeAsync(leg, node, life, consumer, reply.Answer, isDone);
                continue;
            }
            consumer.IsGone = client.Random.Chance(70);
            if (reply.Error is { } error) Refused(leg, asked ?? 0, error);
            await client.Run.Cluster.DelayAsync(
                client.Random.Between(TimeSpan.FromMilliseconds(5), TimeSpan.FromMilliseconds(100)));
        }
    }

    private void CheckStartByKey(WatchLeg leg, long called) =>
        client.Run.CrossGroup.Freshness.Observed("watch", leg.Range,
            new KeyInterval(Encoding.UTF8.GetString(leg.Query.Start.Span), Encoding.UTF8.GetString(leg.Query.End.Span)),
            called, leg.Position);

    private void Refused(WatchLeg leg, ulong asked, NodeError error)
    {
        check.Refused(leg, asked, error);
        client.Map.CallFailed();
        leg.IsOver = error.Code is NodeErrorCode.Compacted or NodeErrorCode.FutureRevision;
    }

    private async void Open(VirtualNode node, WatchQuery query, Consumer consumer, Action<Reply<Watch>> answer)
    {
        try
        {
            var watch = await node.Node.Watches.OpenAsync(query, consumer, CancellationToken.None);
            if (consumer.IsGone) watch.Cancel();
            else answer(Reply<Watch>.Of(watch));
        }
        catch (NodeException refused)
        {
            answer(Reply<Watch>.Refused(refused.Error));
        }
        catch (LifeEndedException)
        {
            client.Run.Cluster.Trace.Line(() => $"client {client.Number}: node {node.Id} died over a watch");
        }
    }

    private async Task ConsumeAsync(WatchLeg leg, VirtualNode node, NodeLife life, Consumer consumer, Watch watch,
        Func<bool> isDone)
    {
        var cluster = client.Run.Cluster;
        var until = cluster.Clock.Now + client.Random.Between(TimeSpan.FromMilliseconds(200), TimeSpan.FromSeconds(8));
        if (client.Random.Chance(20) && !life.HasEnded) AskForProgress(node, watch);
        while (cluster.Clock.Now < until && !life.HasEnded && !isDone() && !client.Run.IsHalted)
        {
            if (node.IsFrozen || !consumer.OnBatchAvailable)
            {
                await cluster.DelayAsync(
                    client.Random.Between(TimeSpan.FromMilliseconds(1), TimeSpan.FromMilliseconds(40)));
                continue;
            }
            if (!watch.TryTake(out var piece))
            {
                consumer.OnBatchAvailable = false;
                continue;
            }
            // Simulate a broken connection, which loses the batch on its way to the client.
            if (client.Random.ChanceIn(20)) break;
            check.Told(leg, piece);
            if (piece.Kind == WatchBatchKind.Ended)
            {
                Refused(leg, leg.Position + 1, piece.Error!);
                return;
            }
            if (client.Random.Chance(5))
                await cluster.DelayAsync(client.Random.Between(TimeSpan.FromMilliseconds(50), TimeSpan.FromSeconds(2)));
        }
        // Sometimes leave the watch open without a reader, as a connection that breaks silently does.
        if (!life.HasEnded && client.Random.Chance(70)) watch.Cancel();
    }

    private static async void AskForProgress(VirtualNode node, Watch watch)
    {
        try
        {
            await node.Node.Watches.RequestProgressAsync(watch, CancellationToken.None);
        }
        catch (Exception none) when (none is NodeException or LifeEndedException)
        {
            // The progress request failed. That is harmless, because the watch still receives later bookmarks.
            return;
        }
    }

    private sealed class Consumer : IWatchSink
    {
        public bool OnBatchAvailable { get; set; }
        public bool IsGone { get; set; }

        void IWatchSink.OnBatchAvailable(Watch watch) => OnBatchAvailable = true;
    }
}
