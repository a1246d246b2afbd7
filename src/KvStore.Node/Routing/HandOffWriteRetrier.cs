using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Routing;

/// <summary>
/// Makes writes wait while their range is split, moved or merged, and then proposes them again. Thread-safe.
/// </summary>
/// <param name="view">The node's replicas and map.</param>
/// <param name="waits">Holds the writes.</param>
/// <param name="timeLimit">The maximum time that one write waits, over all its attempts.</param>
/// <param name="time">The node's clock.</param>
/// <param name="propose">Submits a write again, from the beginning of the write path.</param>
internal sealed class HandOffWriteRetrier(Func<NodeView> view, HandOffWaits waits, TimeSpan timeLimit, ITimeSource time,
    Action<WriteBatch> propose)
{
    /// <summary>
    /// If the batch's range is being split, moved or merged, or its writes are throttled, makes the batch wait and
    /// returns true.
    /// </summary>
    public bool TryHold(WriteBatch batch)
    {
        var (now, route) = (view(), batch.Commands.Route);
        if (now.Map is not { HandOffs.Count: > 0 } map) return false;
        if (HandOffRouting.IsInTransit(now, route))
        {
            Hold(batch, () => !HandOffRouting.IsInTransit(view(), route));
            return true;
        }
        if (map.Find(route.Range) is not { } range || now.Find(range.Group) is not { Throttle: { } throttle } replica
            || !Feeds(map, range, throttle.Range) || throttle.TryTake(batch.Commands.Bytes.Length)) return false;
        Hold(batch, () => throttle.HasAllowance || replica.Throttle != throttle);
        return true;
    }

    /// <summary>
    /// Retries a batch that was not applied because one of its ranges is closed or has left its group. Returns false if
    /// the cluster has never split, moved or merged a range, in which case the rejection has another cause.
    /// </summary>
    public bool TryRepeat(WriteBatch batch)
    {
        if (view().Map is not { } map || map.HandOffs.Count + map.EndedHandOffs.Count == 0) return false;
        Repeat(batch);
        return true;
    }

    /// <summary>Retries a batch that was not applied, when the cluster map has changed or after a short time.</summary>
    public void Repeat(WriteBatch batch)
    {
        var (map, route) = (view().Map, batch.Commands.Route);
        var isKnown = HandOffRouting.IsInTransit(view(), route) || map?.Find(route.Range)?.Epoch != route.Epoch;
        Hold(batch, () => isKnown || view().Map != map, time.Now + HandOffWaits.PlanAgainAfter);
    }

    /// <summary>Whether writes to a range can change another one, which is itself or belongs to an index.</summary>
    private static bool Feeds(ClusterMap map, RangeDescriptor written, RangeId other) => other == written.Id
        || (map.Find(other) is { } entries && map.FindIndex(entries.Keyspace) is { } index
            && index.Definition.KeyspaceId == written.Keyspace.Value && index.Schema.Records.Overlaps(written.Keys)
            && index.Schema.EntriesTouchedBy(written.Keys).Overlaps(entries.Keys));

    private void Hold(WriteBatch batch, Func<bool> isReady, MonotonicTime? resumeAt = null)
    {
        batch.BeginsToWait();
        var now = time.Now;
        var until = batch.WaitsForHandOffUntil ??= now + timeLimit < batch.Deadline ? now + timeLimit : batch.Deadline;
        if (now >= until || !waits.TryAdd(isReady, resumeAt < until ? resumeAt.Value : until,
            batch.Commands.Bytes.Length, () => propose(batch)))
            batch.Failed(HandOffRouting.StillMoving(batch.Commands.Route));
    }
}
