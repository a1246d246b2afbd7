using KvStore.StateMachine.Transactions;
using KvStore.Storage.Engine;

namespace KvStore.Node.Replicas;

/// <summary>Turns the exceptions of a replica's store into errors for callers.</summary>
internal static class ReadFailures
{
    private const string UnreadableKeyStart = "the key ", UnreadableKeyEnd = " cannot be read: ";

    /// <summary>Whether the error, which another node or group may have relayed, names a corrupt key.</summary>
    public static bool NamesUnreadableKey(NodeError error) =>
        error.Message.Contains(UnreadableKeyStart, StringComparison.Ordinal)
        && error.Message.Contains(UnreadableKeyEnd, StringComparison.Ordinal);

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
                return new NodeError(NodeErrorCode.Unavailable, corruption.Key.IsEmpty ? failure.Message
                    : $"{UnreadableKeyStart}{KeyText.Of(corruption.Key.Span)}{UnreadableKeyEnd}{failure.Message}");
            default:
                return null;
        }
    }
}
