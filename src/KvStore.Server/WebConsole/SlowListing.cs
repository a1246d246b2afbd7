using KvStore.Protocol.Surveys;
using KvStore.Protocol.V1;

namespace KvStore.Server.WebConsole;

/// <param name="StagesMs">Queue, lock wait, sync, replication, apply and other.</param>
/// <param name="Error">The name of an error code, or empty.</param>
internal sealed record SlowCallView(DateTimeOffset Time, ulong Node, string Operation, uint BatchSize,
    ReportedKeyView Key, string User, string Client, double[] StagesMs, string Cause, string Error);

internal sealed record SlowDiskView(ulong Node, long Syncs, double LongestMs, DateTimeOffset Last, bool IsStalled);

/// <param name="User">Empty for an anonymous user. The user and the client are null if the holder is unknown.</param>
internal sealed record HeldLockView(string Kind, string Id, ReportedKeyView Key, string? User, string? Client,
    double HeldMs);

/// <param name="Calls">Newest first.</param>
/// <param name="Omitted">The number of older calls that are not listed.</param>
/// <param name="ThresholdMs">The lowest threshold of any node, or null if no node keeps slow calls.</param>
internal sealed record SlowView(SlowCallView[] Calls, int Omitted, SlowDiskView[] Disks, HeldLockView[] HeldLocks,
    double? ThresholdMs, MissingNodeView[] Missing);

/// <summary>Lists slow calls, slow disks and locks that are held for long, as <c>kvctl slow</c> does.</summary>
internal static class SlowListing
{
    private const int CallsMax = 100;

    public static async Task<SlowView> ReadAsync(ConsoleCalls calls, ConsoleQuery query)
    {
        var slow = await ClusterSlowCallReport.ReadAsync(calls.AllNodes, TimeSpan.FromMinutes(query.Minutes),
            ConsoleCalls.SurveyTimeout, CancellationToken.None).ConfigureAwait(false);
        var thresholds = slow.Nodes.Select(node => (double?)node.Threshold.TotalMilliseconds);
        return new SlowView([.. slow.Calls.Reverse().Take(CallsMax).Select(ViewOf)],
            Math.Max(0, slow.Calls.Count - CallsMax), [.. slow.Disks.Select(ViewOf)],
            [.. slow.HeldLocks.Select(ViewOf)], thresholds.Where(threshold => threshold > 0).Min(),
            MissingNodeView.Of(slow.Missing));
    }

    private static SlowCallView ViewOf(SlowCallExplanation call)
    {
        var record = call.Record;
        ulong[] stages =
            [record.QueueUs, record.LockWaitUs, record.SyncUs, record.ReplicationUs, record.ApplyUs, record.OtherUs];
        return new SlowCallView(call.Time, call.Node, record.Operation, record.BatchSize,
            ReportedKeyView.Of(record.Key), record.User, record.Client, [.. stages.Select(stage => stage / 1000.0)],
            call.Cause, record.Error);
    }

    private static SlowDiskView ViewOf(SlowDisk disk) =>
        new(disk.Node, disk.Syncs, disk.Longest.TotalMilliseconds, disk.End, disk.IsStalled);

    private static HeldLockView ViewOf(ReportedLock held) => new(held.Kind, held.Id, ReportedKeyView.Of(held.Key),
        held.Owner?.User, held.Owner?.Client, held.HeldUs / 1000.0);
}
