namespace KvStore.StateMachine.Commands;

/// <summary>
/// The message texts that distinguish errors with the same <see cref="CommandStatus"/>. A stored result has no other
/// field for the cause. The texts are part of the state hash, so they must never change.
/// </summary>
internal static class RefusalTexts
{
    /// <summary>The suffix of the error message of every refused transaction.</summary>
    public const string NothingChanged = "; nothing changed";
    public const string DuplicateKey = "is written twice in one branch";
    public const string KeyNotFound = "could be kept";
    public const string LeaseTableFull = "the group's table of leases and their keys is full";
    public const string Migrating = "the keyspace is closed while it is migrated from etcd";
}
