using System.Text;
using System.Text.Json;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;
using static KvStore.StateMachine.Refusals.RefusalCode;

namespace KvStore.Server.Tests.Pipeline;

/// <summary>Generates the refusals of each code, with arguments of all sizes and alphabets.</summary>
internal static class RefusalGenerators
{
    /// <summary>The codes by the kinds of their arguments, whose letters <see cref="ArgumentOf"/> explains.</summary>
    public static readonly Dictionary<string, RefusalCode[]> Signatures = new()
    {
        [""] =
        [
            ReservationWithinRange, TurnWithinRange, InvalidReservation, TransactionWithoutKey, CompareWithoutTarget,
            ExistsWithRelation, UnchangedSinceWithRelation, EmptyOperation, ValueWithKeepValue, IncrementWithValue,
            LeaseWithKeepLease, TtlWithKeepLease, LeaseWithTtl, EmptyKey, MalformedUpdate, EmptyNumberedPut,
            EntryUpdatesFull, QueryAcrossRanges, EntryResultsTooLarge, LeaseTableFull, QuotaExceeded,
            TooManyPreparedParts, LeaseIdsExhausted, IdempotencyKeyReused, TooManyIdempotencyKeys, ResultDiscarded,
            UnknownMapChange, UnknownBalancingMode, NodeWithoutIncarnation, EmptyReplicaMove, NewGroupWithoutNodes,
            NewGroupRepeatsNode, NoGroupForKeyspace, QuotaOnSystemKeyspace, BalancingNotOn, SplitWithoutPart,
            UnknownPart, SplitKeyInsideUnit, CopyInterrupted, RangeIsMigrating, CopiedRecordOutsideRange,
            CopiedRecordCorrupted, CopiedRecordsOutOfOrder, ChunkEndsEarly, Migrating, MigrationAbandoned,
            MigrationCompleted, MigrationInterrupted, BaseRevisionIncomplete, MigratedRevisionTooHigh,
            MigratedRecordsOutOfOrder, InvalidMigratedKey, CreatedAfterModification, MigratedLeasesTooLarge,
            ClusterIsStandby, ClusterIsReadOnly, RoleChanged, StandbyWithIndexes, StandbyIsLoading, MapWithoutNodes,
            NodeIdIsZero, MetaGroupMissing, ReplicaIdIsZero, DuplicateKeyspaceName, SeveralArrayFields,
            EntryIndexWorkFull, InvalidIndexCondition, EntriesElsewhere, MisplacedTenantField, ClusterIsRestoring,
        ],
        ["fr"] = [FlawedValue],
        ["i"] = [UnknownRelation, UnknownSortOrder, UnknownNodeState],
        ["k"] =
        [
            OpenIntervalNotColocated, DuplicateKey, KeyInOtherGroup, UnchangedSinceAcrossRanges, NoValueToKeep,
            NoLeaseToKeep, IncrementOverflow, IncrementOfText, PrefixWithoutSlash,
        ],
        ["kk"] = [EmptyInterval, KeysNotColocated, IntervalNotColocated, PrefixInsideUnit],
        ["kn"] = [TooManyIndexesOnPrefix],
        ["kui"] = [UpdateRefused],
        ["n"] =
        [
            NestedTooDeeply, TooManyKeysVisited, ResultsTooLarge, LeaseNotFound, AlreadyCompacted, LeaseClosing,
            MapChangeBeforeVersion2, NoSuchNode, NodeExists, NodeIsLeaving, LastActiveNode, NoSuchGroup,
            NoSuchDataGroup, ReplicasChanging, NodeIsDraining, NoVoterChosen, GroupWithoutVoter, TooManyGroups,
            NodeNotActive, InvalidKeyspaceName, KeyspaceDropped, NoSuchKeyspace, TooManyKeyspaces, TooManyAlarms,
            NoSuchRange, NoSuchTargetGroup, TargetIsMetaGroup, TargetIsDedicated, SplitInUnsplitKeyspace,
            SplitKeyOutsideRange, SplitKeyAtStart, TooManyRanges, NoSuchHandOff, HandOffCommitted, HandOffUndecided,
            KeyspaceHasKeys, KeyspaceHasLeases, MigrationAtOtherRevision, MigratedRecordsMissing, InvalidMigratedLease,
            MigratedLeaseInUse, MigratedLeaseMissing, DuplicateNode, DuplicateGroup, DuplicateReplica,
            DuplicateKeyspace, DuplicateRange, EpochIsZero, KeyspaceWithoutRanges, KeyspaceStartUncovered,
            KeyspaceEndUncovered, EmptyRange, InvalidIndexName, TooManyIndexes, IndexNotMaintained, WriteToIndex,
        ],
        ["nk"] = [UnitOutsideRange],
        ["nn"] =
        [
            TtlTooLong, ValueTooLong, KeyTooLong, EndTooLong, InitialTtlTooLong, GetOfFutureRevision,
            GetOfCompactedRevision, CompactionOfFutureRevision, ReplicationFactorOutOfRange, NodeIdOutOfOrder,
            ReplacementIsOtherNode, TooFewNodesToDrain, NoSuchReplica, LastReplica, NoReplicaToCopy,
            NodeHasReplicaOfGroup, ReplicaWithoutNode, GroupIdOutOfOrder, NoMemoryForGroup, SpreadBeforeVersion3,
            PrefixTooLong, HandOffBeforeVersion3, RangeIsBusy, TargetIsSource, GroupIsBusy, RangesNotAdjacent,
            SplitKeyTooLong, HandOffNotStarted, OtherHandOffRunning, LeaseCannotMove, LeaseRefusedByTarget,
            StagedRecordsLost, TargetHasKeys, CopiedRevisionTooLarge, MergeAwaitsReader, MergeWouldCompact,
            MigratedRevisionTooLarge, InvalidClusterId, ReplicasShareNode, ReplicaOnUnknownNode, RangeInUnknownGroup,
            RangeInUnknownKeyspace, RangesDoNotMeet, IndexPrefixTooLong, InvalidFieldCount, TooManyIndexChanges,
            InvalidTenantField,
        ],
        ["nnn"] = [RangeHasMoved],
        ["nnnn"] = [MergeAcrossGroups, CopyDiffers, MergeTooLarge],
        ["nns"] = [NodeHasReplicas],
        ["nr"] = [InCompare, InSuccess, InFailure, HandOffBreaksMap],
        ["ns"] = [UnknownFence, RangeIsBeingDropped, RangeIsPinned, TargetHasOtherPolicy, HandOffAborted],
        ["nss"] = [NodeExpectedElsewhere],
        ["r"] = [NothingChanged, NoGroupForEtcdKeyspace, AdoptionBreaksMap],
        ["s"] =
        [
            Text, MalformedMessage, InvalidClientAddress, InvalidPeerAddress, SameClientAndPeerAddress, KeyspaceExists,
            KeyspaceIsBeingDropped, DropOfBuiltInKeyspace, SpreadInUnsplitKeyspace, SpreadNotNeeded, BackupCannotFollow,
            UniqueIndexNotBuilt, UniqueIndexFailed, LowercaseWithoutText, KeyspaceCannotBeIndexed, IndexIsBeingDropped,
            SegmentsWithoutTenant,
        ],
        ["se"] = [UniqueViolation],
        ["si"] = [UnknownFieldType],
        ["sk"] = [IndexExists],
        ["sn"] = [UnknownField, StaleFence, AddressInUse, TooManyPrefixes, InvalidPointer],
        ["snn"] = [MergeAwaitsBackup],
        ["sw"] = [RecordNotJson],
        ["swfn"] = [FlawedRecord],
        ["swnn"] = [EntryTooLarge, TooManyEntries],
        ["sws"] = [RequiredFieldMissing],
        ["swss"] = [FieldHasWrongType],
        ["wwr"] = [DuplicateRecords],
    };

    /// <summary>The sizes at which a key, a message or an index entry is cut or refused.</summary>
    private static readonly int[] Limits = [64, 256, 1024, 2048, 4096];

    private static readonly ulong[] Numbers = [0, 1, 127, 128, uint.MaxValue, long.MaxValue, ulong.MaxValue];

    /// <summary>The numbers of the failures of updates, which equal those of their error reasons.</summary>
    private static readonly int[] UpdateFailures = [7, 8, .. Enumerable.Range(40, 11)];

    private static readonly byte[][] Alphabets =
        [[.. "a"u8], [.. "é"u8], [.. "😀"u8], [.. "%{0} "u8], [.. "\"\\"u8], [1], [0xFF]];

    /// <summary>Texts of all sizes and alphabets. Some are not UTF-8, or end within a character.</summary>
    public static IReadOnlyList<byte[]> Samples { get; } =
    [
        .. from size in Limits.SelectMany(limit => Enumerable.Range(limit - 2, 5)).Concat([0, 1, 20_000])
        from alphabet in Alphabets
        select Enumerable.Range(0, size).Select(i => alphabet[i % alphabet.Length]).ToArray(),
    ];

    public static IEnumerable<Refusal> Of(RefusalCode code, string signature) =>
        from sample in Enumerable.Range(0, signature.All("ni".Contains) ? Numbers.Length : Samples.Count)
        select new Refusal(code, [.. signature.Select(kind => ArgumentOf(kind, sample))]);

    private static RefusalArgument ArgumentOf(char kind, int sample) => kind switch
    {
        'n' => (RefusalArgument)Numbers[sample % Numbers.Length],
        'i' => (RefusalArgument)(long)Numbers[sample % Numbers.Length],
        's' => (RefusalArgument)Encoding.UTF8.GetString(Samples[sample]),
        'k' => (RefusalArgument)(ReadOnlySpan<byte>)Samples[sample],
        'w' => RefusalArgument.WholeKey(Samples[sample]),
        'e' => RefusalArgument.WholeKey(IndexEntryOf(Samples[sample])),
        // The flaw of a value or a record, and the failure of an update.
        'f' => (RefusalArgument)(sample % 8),
        'u' => (RefusalArgument)UpdateFailures[sample % UpdateFailures.Length],
        'r' => (RefusalArgument)new Refusal(UniqueViolation, "index", ArgumentOf('e', sample)),
        _ => throw new ArgumentOutOfRangeException(nameof(kind)),
    };

    /// <summary>Returns the entry of a text and an integer, within the limit of an entry's size.</summary>
    private static byte[] IndexEntryOf(byte[] sample)
    {
        var text = Encoding.UTF8.GetString(sample);
        text = text[..Math.Min(text.Length, IndexLimits.EntryBytesMax)];
        while (Encoding.UTF8.GetByteCount(text) > IndexLimits.EntryBytesMax - 12)
            text = text[..^(char.IsLowSurrogate(text[^1]) ? 2 : 1)];
        return
        [
            .. IndexValues.Encode(new() { Type = IndexFieldType.Text }, JsonSerializer.SerializeToUtf8Bytes(text))!,
            .. IndexValues.Encode(new() { Type = IndexFieldType.Integer }, "-7"u8)!,
        ];
    }
}
