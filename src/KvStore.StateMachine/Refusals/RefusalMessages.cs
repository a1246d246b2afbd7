namespace KvStore.StateMachine.Refusals;

/// <summary>
/// The error messages of refusals. Apply never uses them, so any release can reword them. A code that is not listed
/// here uses its text in <see cref="LegacyRefusals"/>.
/// </summary>
internal static class RefusalMessages
{
    /// <summary>The remedy in every refusal that the size of an interval's deletion can cause.</summary>
    public const string DeleteInSteps =
        "to delete a prefix of any size, use kvctl del --prefix, or the SDK's DeleteInStepsAsync (.NET), "
        + "delete_in_steps (Python) or deleteInSteps (TypeScript)";

    public static string TemplateOf(RefusalCode code) => code switch
    {
        RefusalCode.InvalidReservation => "reservation: the token was not returned by ReserveKeys",
        RefusalCode.TransactionWithoutKey => "the transaction must contain at least one key",
        RefusalCode.CompareWithoutTarget => "target: a comparison must have a target",
        RefusalCode.ExistsWithRelation => "relation: exists can be used only with EQUAL",
        RefusalCode.EmptyOperation => "operation: a get, a put, a delete or a transaction is required",
        RefusalCode.MalformedUpdate =>
            "update: a kind is required, and value, keep_value, keep_lease and increment must be unset",
        RefusalCode.InitialTtlTooLong => "update.initial_ttl_ms is {0}; the limit is {1}",
        RefusalCode.EmptyNumberedPut => "update.numbered_put: a prefix and at least one value are required",
        RefusalCode.UpdateRefused => "update of {0}: {1}",
        RefusalCode.FlawedValue => "{1}{0}",
        RefusalCode.EntryUpdatesFull => "update: the updates in the same log entry are too large, so retry the write",
        RefusalCode.EmptyInterval => "end: {0} must be greater than the key {1}",
        RefusalCode.KeysNotColocated =>
            "key: {0} and {1} are not colocated: use keys with the same prefix up to the first '/', or a "
            + "transaction across ranges",
        RefusalCode.IntervalNotColocated =>
            "end: {0} and {1} are not colocated: use keys with the same prefix up to the first '/', or a "
            + "transaction across ranges",
        RefusalCode.OpenIntervalNotColocated =>
            "end: the end of the keyspace and {0} are not colocated: use keys with the same prefix up to the first "
            + "'/', or a transaction across ranges",
        RefusalCode.NoMemoryForGroup =>
            "node {0} has memory for only {1} data groups: drop an etcd keyspace, add nodes, or raise the memory limit",
        RefusalCode.NestedTooDeeply => "transactions can be nested at most {0} levels deep",
        RefusalCode.KeyInOtherGroup => "key {0} belongs to another group",
        RefusalCode.TooManyKeysVisited =>
            "the transaction would examine more than {0} keys; use smaller intervals; " + DeleteInSteps,
        RefusalCode.ResultsTooLarge => "the results exceed the limit of {0} bytes; read fewer keys",
        RefusalCode.EntryResultsTooLarge =>
            "the results of the writes in the same log entry are too large; nothing changed, so retry the write",
        RefusalCode.LeaseNotFound => "put.lease: lease {0:x} does not exist, has expired or was revoked",
        RefusalCode.LeaseClosing =>
            "the groups that use lease {0:x} are still agreeing on its state; nothing changed, so retry the call",
        RefusalCode.LeaseTableFull => "put.lease: the group's leases and their keys have reached LeaseMebibytesMax",
        RefusalCode.StaleFence => "lock '{0}': token {1} no longer holds the lock; nothing changed",
        RefusalCode.UnknownFence =>
            "fence: token {0} was never issued for lock '{1}' or any other lock; nothing changed",
        RefusalCode.TooManyPreparedParts => "the group holds too many prepared transactions; try again",
        RefusalCode.LeaseIdsExhausted =>
            "the group has used all of its lease ids; grant the lease near a key of another group",
        RefusalCode.IdempotencyKeyReused =>
            "the idempotency key was already used for a different request; nothing changed. Use a new key",
        RefusalCode.TooManyIdempotencyKeys =>
            "the stored idempotency keys have reached half of SessionMebibytesMax; nothing changed. Retry later, or "
            + "reuse keys with the header Idempotency-Sequence",
        RefusalCode.ResultDiscarded =>
            "the request with this idempotency key has already been executed, but its large result is no longer "
            + "available. Do not send it again; read the keys instead",
        RefusalCode.UnknownMapChange => "the cluster does not support this change of the cluster map",
        RefusalCode.ReplicationFactorOutOfRange => "the number of replicas per group must be from 1 to {1}, not {0}",
        RefusalCode.UnknownBalancingMode => "the balancing mode must be on or paused",
        RefusalCode.NodeWithoutIncarnation => "the request must identify the node's data directory with an incarnation",
        RefusalCode.NodeIdOutOfOrder =>
            "node ids are assigned in order, so the next one is {0}, not {1}; omit the node id",
        RefusalCode.NodeExists => "node {0} already exists",
        RefusalCode.ReplacementIsOtherNode =>
            "this data directory belongs to node {0}, so it cannot replace node {1}; use an empty one",
        RefusalCode.NodeIsLeaving => "node {0} is being removed; run kvctl node undrain {0} to cancel the removal",
        RefusalCode.LastActiveNode => "node {0} is the last one that can hold replicas: add a node first",
        RefusalCode.TooFewNodesToDrain =>
            "a group has {1} replicas on {0} active nodes, so no node can take over a replica: add a node first",
        RefusalCode.InvalidClientAddress => "'{0}' is not a valid client address; expected HOST:PORT",
        RefusalCode.InvalidPeerAddress => "'{0}' is not a valid peer address; expected HOST:PORT",
        RefusalCode.ReplicasChanging =>
            "the replicas of group {0} are already changing; wait until that change has finished",
        RefusalCode.EmptyReplicaMove => "a replica move must name a replica to remove, a target node, or both",
        RefusalCode.LastReplica => "replica {0} cannot be removed, because it is the last voter of group {1}",
        RefusalCode.NoReplicaToCopy =>
            "replica {0} cannot be rebuilt, because group {1} has no other voter to copy from",
        RefusalCode.NodeIsDraining => "node {0} is being drained and accepts no replicas",
        RefusalCode.NodeHasReplicaOfGroup => "node {0} already has a replica of group {1}",
        RefusalCode.ReplicaWithoutNode => "the cluster map has no node for replica {0} of group {1}",
        RefusalCode.TargetIsMetaGroup => "group {0} is the meta group, which cannot hold ranges; choose another group",
        RefusalCode.SplitWithoutPart => "a split must name the part of the range that moves",
        RefusalCode.UnknownPart => "the part that moves must be the upper or the lower one",
        RefusalCode.BackupCannotFollow =>
            "the continuous backup '{0}' cannot follow ranges that move; continue it with a current kvctl, or "
            + "release its retention hold",
        RefusalCode.CreatedAfterModification => "a key's create revision is 0 or above its mod revision",
        RefusalCode.ClusterIsStandby =>
            "the cluster is a standby and accepts no writes or transactions; nothing changed. Use the primary, or run "
            + "kvctl standby promote",
        RefusalCode.ClusterIsReadOnly =>
            "the cluster is read-only and accepts no writes; nothing changed. Write to the promoted standby, or run "
            + "kvctl standby reopen",
        RefusalCode.ClusterIsRestoring =>
            "the cluster accepts no writes until its restore has finished; nothing changed. If the restore has "
            + "stopped, run it again (kvctl restore), or abandon it with kvctl standby reopen",
        RefusalCode.RoleChanged => "another process has changed the role of the cluster; nothing changed",
        RefusalCode.StandbyWithIndexes => "a cluster with indexes cannot become a standby; drop them first",
        RefusalCode.UniqueIndexNotBuilt =>
            "the unique index '{0}' is being rebuilt, and accepts no new value until it is ready, so retry "
            + "the write; kvctl index list shows the progress",
        RefusalCode.UniqueIndexFailed =>
            "the unique index '{0}' could not be rebuilt, and accepts no new value. Delete the record that kvctl index "
            + "list names or remove its field, and create the index again. Alternatively, drop the index",
        RefusalCode.StandbyIsLoading =>
            "the standby is loading this keyspace from a full backup; try again later, or read from the primary",

        RefusalCode.MapWithoutNodes => "the map has no nodes",
        RefusalCode.DuplicateNode => "node {0} is listed twice",
        RefusalCode.DuplicateGroup => "group {0} is listed twice",
        RefusalCode.DuplicateReplica => "replica {0} is listed twice",
        RefusalCode.DuplicateKeyspace => "keyspace {0} is listed twice",
        RefusalCode.DuplicateRange => "range {0} is listed twice",
        RefusalCode.KeyspaceStartUncovered => "no range covers the start of keyspace {0}",
        RefusalCode.KeyspaceEndUncovered => "no range covers the end of keyspace {0}",
        RefusalCode.RangesDoNotMeet => "ranges {0} and {1} overlap or leave a gap",

        RefusalCode.TooManyKeyspaces =>
            "the cluster has reached its limit of {0} keyspaces; drop a keyspace, or give each tenant a key prefix in "
            + "one keyspace",

        RefusalCode.InvalidIndexName => "the name of an index must have 1 to {0} ASCII letters, digits, '-' and '_'",
        RefusalCode.IndexPrefixTooLong => "the prefix of the index is {0} bytes long; the limit is {1}",
        RefusalCode.InvalidFieldCount => "an index must have 1 to {1} fields, not {0}",
        RefusalCode.InvalidPointer => "'{0}' is not a JSON Pointer of at most {1} bytes, such as /address/city",
        RefusalCode.UnknownFieldType => "the field {0} has the unknown type {1}",
        RefusalCode.LowercaseWithoutText => "the field {0} cannot be lowercased or folded, because it is not text",
        RefusalCode.MisplacedTenantField =>
            "only the first field of an index can be a tenant, and a field of the record must follow it",
        RefusalCode.InvalidTenantField =>
            "a tenant field must have 1 to {0} segments, a subprefix of at most {1} bytes, and no pointer or other "
            + "option",
        RefusalCode.SegmentsWithoutTenant =>
            "the field {0} cannot have segments or a subprefix, because it is not a tenant",
        RefusalCode.SeveralArrayFields => "an index can have at most one field that is an array",
        RefusalCode.KeyspaceCannotBeIndexed => "'{0}' is an etcd keyspace or is internal, so it cannot have indexes",
        RefusalCode.IndexExists =>
            "the prefix {1} already has an index '{0}' with a different definition; drop it or choose another name",
        RefusalCode.IndexIsBeingDropped => "the index '{0}' is being dropped; retry when the drop has finished",
        RefusalCode.TooManyIndexes =>
            "the cluster has reached the limit of {0} indexes, which all keyspaces share; drop an index, or give each "
            + "tenant a key prefix in one keyspace, where one per-tenant index (kvctl index create --per-tenant) "
            + "serves all tenants",
        RefusalCode.TooManyIndexesOnPrefix =>
            "the keys under {0} have reached the limit of {1} indexes; drop an index first",
        RefusalCode.RecordNotJson =>
            "index '{0}': the value of {1} must be JSON in UTF-8, without a byte order mark, trailing commas or "
            + "repeated member names, and with at most 1 MiB and 64 levels",
        RefusalCode.FlawedRecord => "index '{0}': the value of {1} must be JSON, but it {2}",
        RefusalCode.RequiredFieldMissing =>
            "index '{0}': the required field {2} of {1} is missing or null; names are case-sensitive",
        RefusalCode.FieldHasWrongType => "index '{0}': the field {2} of {1} must have the type {3}",
        RefusalCode.EntryTooLarge => "index '{0}': an entry of {1} would have {2} bytes; the limit is {3}",
        RefusalCode.TooManyEntries => "index '{0}': {1} would exceed the limit of {2} entries or {3} bytes per record",
        RefusalCode.UniqueViolation => "the unique index '{0}' already has a record with the values {1}",
        RefusalCode.DuplicateRecords => "{0} is a duplicate of {1}: {2}",
        RefusalCode.TooManyIndexChanges =>
            "the write would change more than {0} bytes of index entries, or more than {1} bytes of indexed records; "
            + "write or delete fewer keys at once; " + DeleteInSteps,
        RefusalCode.EntryIndexWorkFull => "the indexed records in the same log entry are too large, so retry the write",
        RefusalCode.IndexNotMaintained => "the group does not maintain index {0} yet, or no longer does",
        RefusalCode.InvalidIndexCondition =>
            "index_unchanged: pass the condition of a query unchanged, and not in a nested transaction",
        RefusalCode.EntriesElsewhere => "the index entries are locked or lie in another group",
        RefusalCode.WriteToIndex => "range {0} stores the entries of an index, which clients cannot write",
        _ => LegacyRefusals.TemplateOf(code)
            ?? FormattableString.Invariant($"the command was refused with code {(int)code}; upgrade this node"),
    };
}
