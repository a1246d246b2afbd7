using System.Text;
using KvStore.Protocol.V1;

namespace KvStore.Protocol.Surveys;

/// <summary>A slow call with the cause that the reports of all nodes suggest.</summary>
/// <param name="Time">When the call ended, by the clock of the process that collected the reports.</param>
/// <param name="Stage">The longest stage: queue, lock_wait, sync, replication, apply or other.</param>
/// <param name="SlowDisks">The nodes whose disks explain the longest stage.</param>
internal sealed record SlowCallExplanation(ulong Node, DateTimeOffset Time, TimeSpan Duration, SlowCallRecord Record,
    string Stage, IReadOnlyList<ulong> SlowDisks)
{
    /// <summary>
    /// A write may wait for several syncs, so a slow sync counts as the cause of a stage that took up to this many
    /// times as long.
    /// </summary>
    private const int SyncsPerStage = 4;

    /// <summary>Describes the cause in a clause. It may contain control characters of a key.</summary>
    public string Cause => Stage switch
    {
        "lock_wait" => Record.Lock is { } held ? $"{KeyOf(held.Key)} was locked by {HolderOf(held)}"
            : "it waited for a key lock",
        _ when SlowDisks is [var node] => $"the disk of node {node} was slow",
        _ when SlowDisks.Count > 1 => $"the disks of nodes {string.Join(", ", SlowDisks)} were slow",
        "sync" => $"node {Node} was slow to write its log",
        "replication" => "other nodes or the network were slow",
        "queue" => $"group {Record.Group} was overloaded, changed its leader or moved a range",
        "apply" => $"node {Node} was slow to apply its log",
        _ => $"node {Node} was slow to read or to respond",
    };

    public static SlowCallExplanation Of(ulong node, DateTimeOffset time, SlowCallRecord call,
        IEnumerable<SlowDisk> disks)
    {
        (string Name, ulong Microseconds)[] stages =
        [
            ("queue", call.QueueUs), ("lock_wait", call.LockWaitUs), ("sync", call.SyncUs),
            ("replication", call.ReplicationUs), ("apply", call.ApplyUs), ("other", call.OtherUs),
        ];
        var duration = TimeSpan.FromMicroseconds(stages.Sum(stage => (double)stage.Microseconds));
        var (longest, microseconds) = stages.MaxBy(stage => stage.Microseconds);
        var slow = disks.Where(disk => MayDelay(disk.Node) && disk.Begin < time && disk.End > time - duration
            && disk.Longest.TotalMicroseconds * SyncsPerStage >= microseconds);
        return new SlowCallExplanation(
            node, time, duration, call, longest, [.. slow.Select(disk => disk.Node).Distinct().Order()]);

        bool MayDelay(ulong other) => longest switch
        {
            "sync" => other == node,
            "queue" or "replication" when call.ReplicaNodes.Count == 0 => true,
            "queue" or "replication" => call.ReplicaNodes.Contains(other),
            _ => false,
        };
    }

    public static string KeyOf(ReportedKey key) => key.Hidden ? "a hidden key"
        : System.Text.Unicode.Utf8.IsValid(key.Key.Span)
            ? $"'{Encoding.UTF8.GetString(key.Key.Span)}{(key.Hash == 0 ? "" : "…")}'"
            : $"0x{Convert.ToHexStringLower(key.Key.Span)}{(key.Hash == 0 ? "" : "…")}";

    private static string HolderOf(ReportedLock held) =>
        (held.Id.Length > 0 ? $"{held.Kind} {held.Id}" : $"a {held.Kind}")
        + (held.Owner is { User.Length: > 0 } named ? $" of user {named.User}" : "")
        + (held.Owner is { Client.Length: > 0 } owner ? $" from {owner.Client}" : "");
}
