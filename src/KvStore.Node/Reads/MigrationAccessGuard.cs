using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Refusals;

namespace KvStore.Node.Reads;

/// <summary>
/// Denies clients access to a range that a migration or a standby's follower is filling, because its keys are
/// incomplete or old, and to the entries of an index.
/// </summary>
internal static class MigrationAccessGuard
{
    /// <summary>
    /// Returns the error for a range that is being migrated. It is transient, so a client that is redirected here
    /// before the cut-over retries until the cut-over is done.
    /// </summary>
    public static NodeError Migrating() =>
        new(NodeErrorCode.Unavailable, "the keyspace is closed while it is migrated from etcd; complete the migration "
            + "with kvctl etcd migrate --cut-over, or discard it with --abandon")
        {
            Reason = NodeErrorReason.Migrating, RetryAfter = TimeSpan.FromMilliseconds(200),
        };

    /// <exception cref="NodeException">The range is being filled, or belongs to an index.</exception>
    public static OwnedRange ForClients(this OwnedRange range) =>
        range.IsMigrating ? throw new NodeException(Migrating())
        : range.Role?.IsLoading(range.Descriptor.Keyspace) == true ? throw new NodeException(Loading())
        : range.Descriptor.Keyspace.IsIndex ? throw NodeException.Invalid(
            $"range {range.Descriptor.Id} stores the entries of an index; query the index instead")
        : range;

    private static NodeError Loading() =>
        new(NodeErrorCode.Unavailable, new Refusal(RefusalCode.StandbyIsLoading).Message)
        {
            Reason = NodeErrorReason.StandbyLoading, RetryAfter = TimeSpan.FromMilliseconds(200),
        };
}
