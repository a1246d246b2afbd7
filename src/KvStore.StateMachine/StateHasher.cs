using System.Numerics;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine;

/// <summary>
/// The kinds of state changes in the running state hash. The numeric values must never change, because replicas of
/// different releases compare their hashes.
/// </summary>
internal enum StateChangeKind : byte
{
    Entry = 1,
    Record = 2,
    Tombstone = 3,
    Result = 4,
    SessionOpened = 5,
    SessionEnded = 6,
    SessionAcknowledged = 7,
    RangeCreated = 8,
    RangeCompacted = 9,
    MapInitialized = 10,
    /// <summary>A record that has a lease, or that is not the first record of its revision.</summary>
    RecordAt = 11,
    /// <summary>A tombstone that has a cause, or that is not the first record of its revision.</summary>
    TombstoneAt = 12,
    Response = 13,
    ResultsShrunk = 14,
    LeaseGranted = 20,
    LeaseRenewed = 21,
    LeaseEnded = 22,
    LeaseRemoved = 23,
    LeaseUserAdded = 24,
    LeaseUserRemoved = 25,
    LeaseAnnounced = 26,
    LeaseConfirmed = 27,
    LeaseAttached = 28,
    LeaseClosing = 29,
    LockQueued = 30,
    LockGranted = 31,
    LockReleased = 32,
    LockClaimDropped = 33,
    LockProclaimed = 34,
    FenceRegistered = 35,
    FenceConfirmed = 36,
    FenceAdmitted = 37,
    FenceRemoved = 38,
    MapChanged = 40,
    UsersChanged = 41,
    LeaseGranter = 42,
    StartedAbove = 50,
    VersionGiven = 51,
    HistoryHeld = 52,
    SnapshotHeld = 53,
    KeyDeadline = 60,
    LeaseEndsWithKeys = 61,
    DowntimeCounted = 62,
    PartPrepared = 70,
    PartReleased = 71,
    CommitRecorded = 72,
    CommitForgotten = 73,
    AbortFloorRaised = 74,
    Reconciled = 90,
    HandOffStep = 100,
    RecordStaged = 101,
    SessionArrived = 102,
    RangeArrived = 103,
    MigrationBegun = 140,
    RecordsLoaded = 141,
    MigrationCompleted = 142,
    MigrationAbandoned = 143,
    KeyspaceBegun = 120,
    KeyspaceQuotaSet = 121,
    KeyspaceDropped = 122,
    CompactionRequested = 130,
    RevisionRaised = 131,
    LeaseKeyspace = 132,
    LeasesExtended = 133,
    IndexesSet = 220,
    RoleAdopted = 240,
}

/// <summary>
/// The running hash of all state changes (docs/internals/guarantees.md). It is equal on two replicas that have applied
/// the same entries to the same state, regardless of restarts and of how the entries arrived.
/// docs/internals/formats/state.md defines which values are hashed, and in which order.
/// </summary>
internal sealed class StateHasher(ulong value)
{
    public ulong Value { get; private set; } = value;

    public void Entry(ulong index, ulong term, ulong groupTime)
    {
        Mix((ulong)StateChangeKind.Entry);
        Mix(index);
        Mix(term);
        Mix(groupTime);
    }

    public void Record(RangeIncarnation incarnation, Revision revision, uint sub, ReadOnlySpan<byte> key,
        ReadOnlySpan<byte> value,
        ulong lease)
    {
        if ((sub | lease) == 0) Mix((ulong)StateChangeKind.Record);
        else Change(StateChangeKind.RecordAt, sub, lease);
        Mix(incarnation.Value);
        Mix(revision.Value);
        Mix(key);
        Mix(value);
    }

    public void Tombstone(RangeIncarnation incarnation, Revision revision, uint sub, ReadOnlySpan<byte> key,
        DeletionCause cause)
    {
        if (sub == 0 && cause == DeletionCause.None) Mix((ulong)StateChangeKind.Tombstone);
        else Change(StateChangeKind.TombstoneAt, sub, (ulong)cause);
        Mix(incarnation.Value);
        Mix(revision.Value);
        Mix(key);
    }

    public void Result(ulong sequence, in CommandResult result)
    {
        Mix((ulong)StateChangeKind.Result | ((ulong)result.Status << 8) | (result.Flag ? 1UL << 16 : 0)
            | (result.HasCurrent ? 1UL << 17 : 0));
        Mix(sequence);
        Mix(result.Revision.Value);
        Mix((ulong)result.Number);
        if (result.Response is { } response)
        {
            Mix((ulong)StateChangeKind.Response);
            Mix(response);
        }
        if (!result.HasCurrent) return;
        var current = result.Current!.Value;
        Mix(current.Modified.Value);
        Mix(current.Value.Span);
    }

    public void Change(StateChangeKind kind, ulong first, ulong second, ulong third)
    {
        Mix((ulong)kind);
        Mix(first);
        Mix(second);
        Mix(third);
    }

    private void Change(StateChangeKind kind, ulong first, ulong second)
    {
        Mix((ulong)kind);
        Mix(first);
        Mix(second);
    }

    public void Mix(ReadOnlySpan<byte> bytes) => Value = StableHash.Compute(bytes, Value);

    private void Mix(ulong word) =>
        Value = BitOperations.RotateLeft(Value ^ StableHash.Round(0, word), 27) * StableHash.Prime1 + StableHash.Prime4;
}
