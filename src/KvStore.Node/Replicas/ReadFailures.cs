using KvStore.Shared.Errors;
using KvStore.StateMachine.Transactions;
using KvStore.Storage.Engine;

namespace KvStore.Node.Replicas;

/// <summary>Turns the exceptions of a replica's store into errors for callers.</summary>
internal static class ReadFailures
{
    /// <summary>Whether the error, which another node or group may have relayed, names a corrupt key.</summary>
    public static bool NamesUnreadableKey(NodeError error) => UnreadableKeys.IsUnreadable(error.Message);

    /// <summary>Whether the error names a corrupt key whose repair is no longer expected.</summary>
    public static bool NamesLostKey(NodeError error) => UnreadableKeys.IsLost(error.Message);

    /// <summary>
    /// Returns the caller's error for a failed read, and reports corruption to the replica. Returns null if the failure
    /// does not come from the engine.
    /// </summary>
    public static NodeError? Translate(GroupReplica replica, Exception failure)
    {
        switch (failure)
        {
            case CompactedException:
                return new NodeError(NodeErrorCode.Compacted, failure.Message);
            case FutureRevisionException:
                return new NodeError(NodeErrorCode.FutureRevision, failure.Message);
            case ObjectDisposedException or SnapshotEndedException:
                return new NodeError(NodeErrorCode.Unavailable,
                    $"the replica of group {replica.Group} has just switched to a snapshot")
                {
                    RetryAfter = TimeSpan.FromMilliseconds(10),
                };
            case RecordCorruptException corruption:
                replica.ReportCorruption(corruption);
                return new NodeError(NodeErrorCode.Unavailable, Describe(replica, corruption));
            default:
                return null;
        }
    }

    private static string Describe(GroupReplica replica, RecordCorruptException corruption)
    {
        if (corruption.Key.IsEmpty) return corruption.Message;

        // A follower may be cut off from the intact replicas, which its callers can still try.
        var isLost = replica.View.IsLeader && replica.CorruptionReports.IsUnavailable(corruption.Key.ToArray());
        var key = KeyText.Of(corruption.Key.Span);
        return isLost ? UnreadableKeys.DescribeLost(key, corruption.Message)
            : UnreadableKeys.Describe(key, corruption.Message);
    }
}
