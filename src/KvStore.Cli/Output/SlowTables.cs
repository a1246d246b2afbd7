using System.Globalization;
using KvStore.Client.Diagnostics;

namespace KvStore.Cli.Output;

/// <summary>The result of <c>kvctl slow</c>.</summary>
internal sealed class SlowTables(ReportCells cells)
{
    /// <summary>Returns one object for JSON output, and otherwise the tables that are not empty.</summary>
    /// <param name="calls">The calls of the report that the options have selected.</param>
    public IEnumerable<CommandOutput> Of(KvSlowReport report, IReadOnlyList<KvSlowCall> calls)
    {
        var disks = CommandOutput.List(["node", "slow_syncs", "longest_ms", "last", "stalled"], report.SlowDisks.Select(
            disk => new object?[]
            {
                disk.Node, disk.Syncs, ReportCells.Milliseconds(disk.Longest), Time(disk.Last), disk.IsStalled,
            }));
        var locks = CommandOutput.List([.. HolderColumns, "held_ms"],
            report.HeldLocks.Select(held => (object?[])[.. Holder(held.Holder), ReportCells.Milliseconds(held.Held)]));
        if (cells.IsJson)
        {
            var nodes = CommandOutput.List(["node", "threshold_ms", "slow_calls"], report.Nodes.Select(
                each => new object?[] { each.Node, ReportCells.Milliseconds(each.Threshold), each.SlowCalls }));
            yield return CommandOutput.One(("calls", Fields(calls)), ("slow_disks", disks), ("held_locks", locks),
                ("nodes", nodes), ("missing", MissingNodes.Fields(report.Missing)));
            yield break;
        }
        yield return calls.Count > 0 ? Lines(calls) : ReportCells.Title("No slow calls.");
        foreach (var (title, table) in new[] { ("Slow disks:", disks), ("Locks that are still held:", locks) })
        {
            if (table.Rows.Count == 0) continue;
            yield return ReportCells.Title("\n" + title);
            yield return table;
        }
    }

    private string[] HolderColumns => ["kind", "id", .. cells.KeyColumns("key"), "user", "client"];

    private static string Time(DateTimeOffset time) =>
        time.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture);

    private static IEnumerable<TimeSpan> Times(KvSlowCall call) =>
        [call.Duration, call.Queue, call.LockWait, call.Sync, call.Replication, call.Apply, call.Other];

    private object?[] Holder(KvLockHolder holder) =>
        [holder.Kind, holder.Id, .. cells.Key(holder.Key), cells.User(holder.User), cells.Client(holder.Client)];

    private CommandOutput Lines(IEnumerable<KvSlowCall> calls) => CommandOutput.List(
        [
            "time", "node", "call", .. cells.KeyColumns("key"), "client", "total_ms", "queue", "lock_wait", "sync",
            "replication", "apply", "other", "cause",
        ],
        calls.Select(call => (object?[])
        [
            Time(call.Time), call.Node, call.Operation + (call.BatchSize > 1 ? $"+{call.BatchSize - 1}" : ""),
            .. cells.Key(call.Key), (call.User.Length > 0 ? call.User + "@" : "") + cells.Client(call.Client),
            .. Times(call).Select(time => (object)Math.Round(time.TotalMilliseconds)),
            call.Error is null ? cells.Cause(call) : $"{cells.Cause(call)}; it failed with {call.Error}",
        ]));

    private CommandOutput Fields(IEnumerable<KvSlowCall> calls) => CommandOutput.List(
        [
            "time", "node", "group", "operation", "batch_size", .. cells.KeyColumns("key"), "user", "client", "error",
            "total_ms", "queue_ms", "lock_wait_ms", "sync_ms", "replication_ms", "apply_ms", "other_ms", "lock",
            "slow_disks", "cause",
        ],
        calls.Select(call => (object?[])
        [
            Time(call.Time), call.Node, call.Group, call.Operation, call.BatchSize, .. cells.Key(call.Key), call.User,
            call.Client, call.Error, .. Times(call).Select(time => (object)ReportCells.Milliseconds(time)),
            call.Lock is { } holder ? CommandOutput.One([.. HolderColumns.Zip(Holder(holder))]) : null,
            CommandOutput.List(["node"], call.SlowDisks.Select(node => new object?[] { node })), cells.Cause(call),
        ]));
}
