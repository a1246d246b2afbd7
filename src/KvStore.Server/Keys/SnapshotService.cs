using KvStore.Node;
using KvStore.Node.SnapshotReads;
using KvStore.Node.Time;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Forwarding;
using KvStore.Server.Requests;
using KvStore.StateMachine.Commands;
using KvStore.Storage.Engine;
using Placement = KvStore.StateMachine.Placement;
using RangeRevision = KvStore.Protocol.V1.RangeRevision;

namespace KvStore.Server.Keys;

/// <summary>Implements Snapshot and HoldSnapshot, which the services Kv and Backup both offer on every node.</summary>
/// <param name="ranges">Supplies the cluster map.</param>
/// <param name="time">The node's clock.</param>
/// <param name="holdsMax">The maximum number of retention holds per range. Further holds are refused.</param>
internal sealed class SnapshotService(SnapshotOperations snapshots, RangeResolver ranges, ITimeSource time,
    uint holdsMax)
{
    public const uint ClientHoldsMax = 256;

    /// <summary>
    /// The maximum number of retention holds per range for backups. A hold keeps a snapshot's history from being
    /// compacted. The limit is higher than that for clients, so that clients cannot prevent a backup by using up all
    /// holds.
    /// </summary>
    public const uint BackupHoldsMax = 512;

    private const int IntervalsMax = 1000;
    private const int KeyspacesMax = Placement.KeyspaceRules.KeyspacesMax;

    /// <summary>Returns the names of the request's keyspaces.</summary>
    /// <exception cref="NodeException">The request exceeds a limit.</exception>
    public static List<string> KeyspacesOf(SnapshotRequest request) => request switch
    {
        { Intervals.Count: > IntervalsMax and var count } =>
            throw NodeException.Invalid(
                $"intervals: there are {count}; the limit is {IntervalsMax}. Use fewer, wider intervals"),
        { FurtherKeyspaces.Count: > KeyspacesMax and var count } =>
            throw NodeException.Invalid($"further_keyspaces: there are {count}; the limit is {KeyspacesMax}"),
        _ => [.. request.FurtherKeyspaces.Prepend(request.Keyspace).Select(RangeResolver.OrDefault).Distinct()],
    };

    /// <exception cref="NodeException">The keyspace has been dropped, so the range would have no name.</exception>
    public static RangeRevision ToProto(Placement.RangeDescriptor range, Revision revision, Placement.ClusterMap map) =>
        map.Find(range.Keyspace) is null ? throw PendingDenials.Vanished()
            : new RangeRevision { Range = Errors.ToProto(range, map), Revision = revision.Value };

    public async Task<SnapshotResponse> TakeAsync(SnapshotRequest request, RequestContext context)
    {
        var deadline = CallTimeLimit.Deadline(context, time);
        var scope = ScopeOf(request) with { NeedsQuorum = request.Quorum };
        var taken = await TakeAsync(snapshots, scope, deadline).ConfigureAwait(false);
        var map = ranges.Map;
        return new SnapshotResponse { Ranges = { taken.Select(each => ToProto(each.Range, each.Revision, map)) } };
    }

    /// <summary>Takes a snapshot for a call that only reads.</summary>
    public static async Task<IReadOnlyList<Node.SnapshotReads.RangeRevision>> TakeAsync(SnapshotOperations snapshots,
        SnapshotScope scope, MonotonicTime deadline)
    {
        try
        {
            return await snapshots.TakeAsync(scope, deadline).ConfigureAwait(false);
        }
        catch (NodeException e)
        {
            // Report the outcome as known, because a failed attempt changes no data. Any key locks that it left behind
            // are released automatically.
            throw new NodeException(e.Error with { OutcomeUnknown = false });
        }
    }

    public async Task<HoldSnapshotResponse> HoldAsync(HoldSnapshotRequest request, RequestContext context)
    {
        var deadline = CallTimeLimit.Deadline(context, time);
        var scope = ScopeOf(request.Snapshot ?? new());
        await snapshots
            .HoldAsync(scope, request.Id, TimeSpan.FromMilliseconds(request.TimeToLiveMs), holdsMax, deadline)
            .ConfigureAwait(false);
        return new HoldSnapshotResponse();
    }

    private SnapshotScope ScopeOf(SnapshotRequest request)
    {
        var names = KeyspacesOf(request);
        var firstRanges = names.ConvertAll(name => ranges.Resolve(name, default, null));
        var limit =
            CommandLimits.Frozen(firstRanges.TrueForAll(range => range.IsEtcd), ranges.Map.ClusterVersion).LongestKey;
        return new SnapshotScope(firstRanges.ConvertAll(range => range.Keyspace),
            [.. request.Intervals.Select((interval, i) => BoundsOf(interval, i, limit))]);
    }

    private static KeyBounds BoundsOf(KeyInterval interval, int i, int limit)
    {
        var (key, end) = (interval.Key, interval.End);
        if (key.Length > limit)
            throw NodeException.Invalid($"intervals[{i}].key: {key.Length} bytes; the limit is {limit}");
        if (!interval.HasEnd)
            return key.IsEmpty ? throw NodeException.Invalid($"intervals[{i}].key: must not be empty")
                : KeyBounds.Single(key.Span);
        if (end.Length > limit + 1)
            throw NodeException.Invalid($"intervals[{i}].end: {end.Length} bytes; the limit is {limit + 1}");
        return !end.IsEmpty && key.Span.SequenceCompareTo(end.Span) > 0
            ? throw NodeException.Invalid($"intervals[{i}].end: must not sort before key")
            : new KeyBounds(key.Memory, end.Memory);
    }
}
