namespace KvStore.StateMachine.Refusals;

/// <summary>
/// The texts that the state machine stores and hashes up to cluster version 4. Replicas of earlier releases produce the
/// same bytes, so no text may change, and none is added. To reword a message, override it in
/// <see cref="RefusalMessages"/>.
/// </summary>
internal static class LegacyRefusals
{
    /// <summary>The abort reason that a drop stores in a hand-off's record, at every cluster version.</summary>
    public const string AbortedByDrop = "the keyspace is being dropped";

    /// <summary>
    /// The codes that callers must recognize in a stored text. The text of each code has a unique suffix.
    /// </summary>
    private static readonly RefusalCode[] Recognized =
    [
        RefusalCode.DuplicateKey, RefusalCode.NoValueToKeep, RefusalCode.NoLeaseToKeep, RefusalCode.LeaseTableFull,
        RefusalCode.Migrating,
    ];

    /// <summary>
    /// Returns the refusal code of a stored text, or <see cref="RefusalCode.Text"/> if it is not one of the codes that
    /// callers distinguish.
    /// </summary>
    public static RefusalCode Recognize(string text)
    {
        var suffix = EndingOf(RefusalCode.NothingChanged);
        var cause = text.EndsWith(suffix, StringComparison.Ordinal) ? text[..^suffix.Length] : text;
        return Array.Find(Recognized, code => cause.EndsWith(EndingOf(code), StringComparison.Ordinal));

        static string EndingOf(RefusalCode code) => TemplateOf(code)!.Split('}')[^1];
    }

    /// <summary>Returns the format string of a code, or null if the code is newer than cluster version 4.</summary>
    public static string? TemplateOf(RefusalCode code) => code switch
    {
        RefusalCode.Text => "{0}",
        RefusalCode.NothingChanged => "{0}; nothing changed",
        RefusalCode.InCompare => "compares[{0}].{1}",
        RefusalCode.InSuccess => "success[{0}].{1}",
        RefusalCode.InFailure => "failure[{0}].{1}",
        RefusalCode.ReservationWithinRange => "reservation: requires across_ranges",
        RefusalCode.TurnWithinRange => "turn: requires across_ranges",
        RefusalCode.InvalidReservation => "reservation: is not a token that ReserveKeys has returned",
        RefusalCode.TransactionWithoutKey => "the transaction names no key",
        RefusalCode.UnknownRelation => "relation: {0} is not known to this node",
        RefusalCode.CompareWithoutTarget => "target: none is given",
        RefusalCode.ExistsWithRelation => "relation: exists takes EQUAL only",
        RefusalCode.UnchangedSinceWithRelation => "relation: unchanged_since can be used only with EQUAL",
        RefusalCode.UnknownSortOrder => "sort_by: {0} is not known to this node",
        RefusalCode.EmptyOperation => "holds no operation",
        RefusalCode.ValueWithKeepValue => "value: must be empty with keep_value",
        RefusalCode.IncrementWithValue => "increment: cannot be combined with value or keep_value",
        RefusalCode.LeaseWithKeepLease => "lease: must be 0 with keep_lease",
        RefusalCode.TtlWithKeepLease => "ttl_ms: must be 0 with keep_lease",
        RefusalCode.TtlTooLong => "ttl_ms is {0}; the limit is {1}",
        RefusalCode.LeaseWithTtl => "lease: a key cannot have both a lease and a TTL",
        RefusalCode.ValueTooLong => "value is {0} bytes long; the limit is {1}",
        RefusalCode.KeyTooLong => "key is {0} bytes long; the limit is {1}",
        RefusalCode.EmptyKey => "key is empty",
        RefusalCode.EndTooLong => "end is {0} bytes long; the limit is {1}",
        RefusalCode.EmptyInterval => "end: {0} does not lie above key {1}",
        RefusalCode.KeysNotColocated =>
            "key: {0} and {1} are not colocated: a transaction takes in only keys with the same prefix up to the "
            + "first '/'",
        RefusalCode.IntervalNotColocated =>
            "end: {0} and {1} are not colocated: a transaction takes in only keys with the same prefix up to the "
            + "first '/'",
        RefusalCode.OpenIntervalNotColocated =>
            "end: the end of the keyspace and {0} are not colocated: a transaction takes in only keys with the same"
            + " prefix up to the first '/'",
        RefusalCode.DuplicateKey => "key {0} is written twice in one branch",
        RefusalCode.NestedTooDeeply => "transactions nest more than {0} deep",
        RefusalCode.UnknownField => "{0}: field {1} is not known to this node, or does not belong here",
        RefusalCode.MalformedMessage => "{0} is not well-formed protobuf",
        RefusalCode.UnitOutsideRange => "range {0} does not hold all keys that are colocated with {1}",
        RefusalCode.KeyInOtherGroup => "key {0} lies in another group",
        RefusalCode.UnchangedSinceAcrossRanges => "unchanged_since: the interval from {0} must lie within one range",
        RefusalCode.QueryAcrossRanges =>
            "get: a revision, a total count, a sort order or a filter requires a transaction within one range",
        RefusalCode.TooManyKeysVisited => "the transaction would look at more than {0} keys",
        RefusalCode.ResultsTooLarge => "the results take more than {0} bytes",
        RefusalCode.EntryResultsTooLarge =>
            "the results of the commands that were folded together would take too much memory; nothing changed",
        RefusalCode.NoValueToKeep => "put: there is no key {0} whose value could be kept",
        RefusalCode.NoLeaseToKeep => "put: there is no key {0} whose lease could be kept",
        RefusalCode.IncrementOverflow => "put.increment: the value of {0} would overflow a 64-bit integer",
        RefusalCode.IncrementOfText => "put.increment: the value of {0} is not a 64-bit decimal integer",
        RefusalCode.LeaseNotFound => "put.lease: {0:x} is unknown or has ended",
        RefusalCode.LeaseTableFull => "put.lease: the group's table of leases and their keys is full",
        RefusalCode.QuotaExceeded => "quota exceeded",
        RefusalCode.GetOfFutureRevision => "get.revision: revision {0} has not been reached; the newest is {1}",
        RefusalCode.GetOfCompactedRevision =>
            "get.revision: revision {0} has been compacted; the oldest available is {1}",
        RefusalCode.StaleFence => "lock '{0}': token {1} does not hold it any more; nothing changed",
        RefusalCode.UnknownFence =>
            "fence: token {0} was never given out, so lock '{1}' was never held with it; nothing changed",
        RefusalCode.TooManyPreparedParts =>
            "The group holds too many prepared transactions. Nothing changed; try again.",
        RefusalCode.LeaseIdsExhausted =>
            "The group has used all of its lease ids. Grant the lease near a key of another group.",
        RefusalCode.CompactionOfFutureRevision => "revision {0} has not been reached; the newest is {1}",
        RefusalCode.AlreadyCompacted => "the history has already been compacted up to revision {0}",
        RefusalCode.UnknownMapChange => "the change is not known",
        RefusalCode.MapChangeBeforeVersion2 =>
            "the cluster version is {0}; nodes and replicas change from version 2 on: kvctl cluster upgrade",
        RefusalCode.ReplicationFactorOutOfRange => "{0} replicas a group: expected 1 to {1}",
        RefusalCode.UnknownBalancingMode => "the balancing mode is not known",
        RefusalCode.NoSuchNode => "there is no node {0}",
        RefusalCode.NodeWithoutIncarnation => "the node does not say which incarnation it is",
        RefusalCode.NodeIdOutOfOrder => "node ids are given in turn, and the next one is {0}: leave out {1}",
        RefusalCode.NodeExpectedElsewhere => "node {0} is expected at {1} and {2}",
        RefusalCode.NodeExists => "there is a node {0} already",
        RefusalCode.NodeHasReplicas => "node {0} holds replicas of {1} groups ({2}): drain it first",
        RefusalCode.ReplacementIsOtherNode => "this is node {0}: it cannot take the place of node {1}",
        RefusalCode.UnknownNodeState => "node state {0} is not known",
        RefusalCode.NodeIsLeaving => "node {0} is being removed: kvctl node undrain {0} takes that back",
        RefusalCode.LastActiveNode => "node {0} is the last one that may hold replicas: add a node first",
        RefusalCode.TooFewNodesToDrain => "{0} nodes hold {1} replicas: add a node first",
        RefusalCode.InvalidClientAddress => "'{0}' is no client address: host:port is expected",
        RefusalCode.InvalidPeerAddress => "'{0}' is no peer address: host:port is expected",
        RefusalCode.SameClientAndPeerAddress => "{0} cannot be both the client and the peer address",
        RefusalCode.AddressInUse => "{0} is the address of node {1}",
        RefusalCode.NoSuchGroup => "there is no group {0}",
        RefusalCode.NoSuchDataGroup => "there is no data group {0}",
        RefusalCode.NoSuchReplica => "group {0} has no replica {1}",
        RefusalCode.ReplicasChanging => "the replicas of group {0} are changing already",
        RefusalCode.EmptyReplicaMove => "neither a replica that goes nor a node that gets one is named",
        RefusalCode.LastReplica => "replica {0} is the last one of group {1}",
        RefusalCode.NoReplicaToCopy => "replica {0} is the last one of group {1}: there is none to copy",
        RefusalCode.NodeIsDraining => "node {0} is being drained",
        RefusalCode.NodeHasReplicaOfGroup => "node {0} has a replica of group {1} already",
        RefusalCode.NoVoterChosen => "group {0} would have no voter",
        RefusalCode.GroupWithoutVoter => "group {0} has no voter",
        RefusalCode.ReplicaWithoutNode => "replica {0} of group {1} is on no node that the map knows",
        RefusalCode.TooManyGroups => "the cluster already has the maximum of {0} data groups",
        RefusalCode.GroupIdOutOfOrder => "the next group id is {0}, not {1}",
        RefusalCode.NewGroupWithoutNodes => "no node can hold a replica of the new group",
        RefusalCode.NewGroupRepeatsNode => "a node can hold only one replica of the new group",
        RefusalCode.NodeNotActive => "node {0} is not an active member of the cluster",
        RefusalCode.InvalidKeyspaceName =>
            "the keyspace name is invalid: it must have 1 to {0} lowercase letters, digits, '-' and '_', and start "
            + "with a letter or a digit",
        RefusalCode.KeyspaceExists => "the keyspace '{0}' already exists",
        RefusalCode.KeyspaceIsBeingDropped =>
            "the keyspace '{0}' is being dropped; wait until kvctl keyspace drop has finished",
        RefusalCode.KeyspaceDropped => "keyspace {0} has been dropped",
        RefusalCode.NoSuchKeyspace => "keyspace {0} does not exist",
        RefusalCode.TooManyKeyspaces => "the cluster has reached its limit of {0} keyspaces; drop a keyspace first",
        RefusalCode.TooManyAlarms => "the keyspace already has {0} alarms; disarm them first",
        RefusalCode.NoGroupForEtcdKeyspace => "an etcd keyspace needs a group of its own, but {0}",
        RefusalCode.NoGroupForKeyspace => "the cluster has no data group that can take the keyspace",
        RefusalCode.QuotaOnSystemKeyspace => "the keyspace 'system' cannot have a quota, because locks depend on it",
        RefusalCode.DropOfBuiltInKeyspace => "the keyspace '{0}' is built in and cannot be dropped",
        RefusalCode.SpreadBeforeVersion3 =>
            "the cluster version is {0}, but spreading a prefix requires version {1}: run kvctl cluster upgrade",
        RefusalCode.SpreadInUnsplitKeyspace => "the keyspace '{0}' is never split, so its prefixes cannot be spread",
        RefusalCode.SpreadNotNeeded =>
            "the keyspace '{0}' can already be split at any key, so no prefix needs to be spread",
        RefusalCode.PrefixInsideUnit => "the prefix {0} is inside the colocation unit {1}; spread that unit first",
        RefusalCode.TooManyPrefixes =>
            "the keyspace '{0}' has reached its limit of {1} spread prefixes; store such data in a keyspace that is"
            + " sharded anywhere",
        RefusalCode.PrefixTooLong => "the prefix has {0} bytes; the limit is {1}",
        RefusalCode.PrefixWithoutSlash => "the prefix {0} must end with '/'",
        RefusalCode.HandOffBeforeVersion3 =>
            "the cluster version is {0}, but splitting, moving and merging ranges require version {1}: run kvctl "
            + "cluster upgrade",
        RefusalCode.BalancingNotOn => "automatic balancing is paused or off",
        RefusalCode.NoSuchRange => "range {0} does not exist",
        RefusalCode.RangeHasMoved => "range {0} has moved: its epoch is {1}, not {2}",
        RefusalCode.RangeIsBeingDropped => "range {0} belongs to the keyspace '{1}', which is being dropped",
        RefusalCode.RangeIsPinned => "range {0} belongs to the keyspace '{1}', whose ranges never move",
        RefusalCode.RangeIsBusy => "range {0} is already part of hand-off {1}; wait until that ends",
        RefusalCode.NoSuchTargetGroup => "group {0} does not exist",
        RefusalCode.TargetIsMetaGroup => "group {0} is the meta group, which takes no ranges",
        RefusalCode.TargetIsSource => "range {0} is already in group {1}; choose another group",
        RefusalCode.TargetIsDedicated => "group {0} is reserved for an etcd keyspace; choose another group",
        RefusalCode.TargetHasOtherPolicy =>
            "group {0} does not have the placement policy of the keyspace '{1}'; choose another group",
        RefusalCode.GroupIsBusy => "group {0} is busy with hand-off {1}; wait until that ends",
        RefusalCode.RangesNotAdjacent => "ranges {0} and {1} are not neighbours, so they cannot be merged",
        RefusalCode.MergeAcrossGroups =>
            "range {0} is in group {1} and range {2} is in group {3}; move one of them to the other's group before "
            + "the merge",
        RefusalCode.SplitWithoutPart => "a split key was given, but not which part of the range moves",
        RefusalCode.UnknownPart => "the part that moves is not known",
        RefusalCode.SplitInUnsplitKeyspace => "range {0} belongs to a keyspace that is never split",
        RefusalCode.SplitKeyTooLong => "the split key has {0} bytes; the limit is {1}",
        RefusalCode.SplitKeyOutsideRange => "the split key is outside range {0}",
        RefusalCode.SplitKeyAtStart => "the split key is the start of range {0}, so the lower part would be empty",
        RefusalCode.SplitKeyInsideUnit =>
            "the split key is inside a colocation unit; split at the unit's prefix, or allow cuts inside the prefix"
            + " with kvctl range spread",
        RefusalCode.TooManyRanges => "the cluster has reached its limit of {0} ranges; merge ranges first",
        RefusalCode.NoSuchHandOff => "hand-off {0} does not exist or has ended",
        RefusalCode.HandOffAborted => "hand-off {0} was aborted: {1}",
        RefusalCode.HandOffCommitted => "hand-off {0} was committed and cannot be aborted",
        RefusalCode.HandOffUndecided => "hand-off {0} has been neither committed nor aborted",
        RefusalCode.HandOffBreaksMap => "hand-off {0} no longer fits the cluster map: {1}",
        RefusalCode.AdoptionBreaksMap => "the groups' ranges do not fit the cluster map: {0}",
        RefusalCode.HandOffNotStarted => "hand-off {0} has not been started in group {1}",
        RefusalCode.OtherHandOffRunning => "group {0} has not finished hand-off {1}",
        RefusalCode.CopyInterrupted => "a recovery or a restore has interrupted the copy",
        RefusalCode.BackupCannotFollow =>
            "the continuous backup '{0}' cannot follow ranges that move; continue it with the kvctl of this "
            + "release, or release its retention hold",
        RefusalCode.RangeIsMigrating => "the keyspace is being migrated from etcd",
        RefusalCode.LeaseCannotMove =>
            "a key is attached to lease {0}, whose id was chosen by a client and is known only in group {1}; revoke"
            + " the lease or wait until it expires",
        RefusalCode.LeaseRefusedByTarget =>
            "group {0} cannot take lease {1}: its lease table is full or has a lease with that id",
        RefusalCode.StagedRecordsLost => "group {0} has lost records of hand-off {1} in a recovery",
        RefusalCode.TargetHasKeys => "group {0} already has keys of range {1}",
        RefusalCode.CopyDiffers => "the copy has {0} keys with {1} bytes instead of {2} keys with {3} bytes",
        RefusalCode.CopiedRevisionTooLarge =>
            "revision {0} has more than {1} bytes of records; try again when the range's history has been compacted",
        RefusalCode.CopiedRecordOutsideRange => "a copied record lies outside the range",
        RefusalCode.CopiedRecordCorrupted => "a copied record is corrupted",
        RefusalCode.CopiedRecordsOutOfOrder => "the copied records are out of order",
        RefusalCode.ChunkEndsEarly => "a chunk ends before its last record",
        RefusalCode.MergeTooLarge => "ranges {0} and {1} have {2} bytes together; the limit for a merge is {3}",
        RefusalCode.MergeAwaitsBackup =>
            "the continuous backup '{0}' has not saved all history of ranges {1} and {2}; try again later",
        RefusalCode.MergeAwaitsReader =>
            "an export or a backup is reading ranges {0} and {1}; try again when it has finished",
        RefusalCode.MergeWouldCompact =>
            "ranges {0} and {1} still have history, which a merge would compact; try again when they have been idle"
            + " for the history retention time, or use --now",
        RefusalCode.Migrating => "the keyspace is closed while it is migrated from etcd",
        RefusalCode.MigrationAbandoned => "the migration has been abandoned",
        RefusalCode.MigrationCompleted => "the migration has already been completed",
        RefusalCode.MigrationInterrupted =>
            "a recovery or a restore has changed the revision of the keyspace; abandon the migration and start it "
            + "again",
        RefusalCode.KeyspaceHasKeys => "the keyspace is not empty: it has {0} keys",
        RefusalCode.KeyspaceHasLeases => "the keyspace is not empty: it has {0} leases",
        RefusalCode.BaseRevisionIncomplete => "the keys of the base revision are not all loaded",
        RefusalCode.MigrationAtOtherRevision => "the keyspace is not at revision {0}",
        RefusalCode.MigratedRevisionTooHigh => "the revision is too large",
        RefusalCode.MigratedRecordsOutOfOrder =>
            "the records are not in order of revision, or lie outside the stated revisions",
        RefusalCode.InvalidMigratedKey => "a key is empty or too long",
        RefusalCode.CreatedAfterModification => "a key was not created at or before its last modification",
        RefusalCode.MigratedRecordsMissing => "records are missing after revision {0}",
        RefusalCode.MigratedRevisionTooLarge =>
            "revision {0} has more than {1} bytes of records; abandon the migration and start it again without the "
            + "history",
        RefusalCode.InvalidMigratedLease => "lease {0} is invalid or listed twice",
        RefusalCode.MigratedLeaseInUse =>
            "lease {0} is already in use in the keyspace's group; wait until it has expired, or migrate into a "
            + "keyspace with a group of its own",
        RefusalCode.MigratedLeaseMissing =>
            "a key is attached to lease {0}, which the source no longer has; repeat the cut-over",
        RefusalCode.MigratedLeasesTooLarge => "the leases and their keys exceed the setting LeaseMebibytesMax",
        RefusalCode.InvalidClusterId => "the cluster id has {0} bytes instead of {1}",
        RefusalCode.MapWithoutNodes => "there is no node",
        RefusalCode.NodeIdIsZero => "a node has id 0",
        RefusalCode.DuplicateNode => "node {0} is there twice",
        RefusalCode.DuplicateGroup => "group {0} is there twice",
        RefusalCode.MetaGroupMissing => "the meta group is missing",
        RefusalCode.ReplicaIdIsZero => "a replica has id 0",
        RefusalCode.DuplicateReplica => "replica {0} is there twice",
        RefusalCode.ReplicasShareNode => "group {0} has two replicas on node {1}",
        RefusalCode.ReplicaOnUnknownNode => "group {0} has a replica on the unknown node {1}",
        RefusalCode.DuplicateKeyspace => "keyspace {0} is there twice",
        RefusalCode.DuplicateKeyspaceName => "two keyspaces have the same name",
        RefusalCode.DuplicateRange => "range {0} is there twice",
        RefusalCode.EpochIsZero => "range {0} has epoch 0",
        RefusalCode.RangeInUnknownGroup => "range {0} is on the unknown group {1}",
        RefusalCode.RangeInUnknownKeyspace => "range {0} is in the unknown keyspace {1}",
        RefusalCode.KeyspaceWithoutRanges => "keyspace {0} has no range",
        RefusalCode.KeyspaceStartUncovered => "keyspace {0} is not covered from its start",
        RefusalCode.KeyspaceEndUncovered => "keyspace {0} is not covered to its end",
        RefusalCode.RangesDoNotMeet => "ranges {0} and {1} do not meet",
        RefusalCode.EmptyRange => "range {0} is empty",
        _ => null,
    };
}
