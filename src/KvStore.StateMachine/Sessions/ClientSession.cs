using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.State;

namespace KvStore.StateMachine.Sessions;

/// <summary>The status of a command's sequence number in its client session.</summary>
internal enum SequenceState
{
    /// <summary>The sequence number is new, so the command must be applied.</summary>
    New,
    /// <summary>The command has already been applied, and its result is stored.</summary>
    Answered,
    /// <summary>The client has acknowledged the result, which has been discarded.</summary>
    Acknowledged,
    /// <summary>
    /// The sequence number is too far above the lowest unacknowledged one for its result to be stored.
    /// </summary>
    TooFarAhead,
}

/// <summary>
/// One client session, which stores the results of the commands that its client may still retry. A ring buffer holds
/// the results from sequence number <see cref="LowestAwaited"/> on. Each slot records which sequence number it
/// contains.
/// </summary>
internal sealed class ClientSession(SessionId id, ulong timeToLive, ulong lastUsed)
{
    /// <summary>
    /// A sequence number is refused if it is this far or further above the lowest unacknowledged one. Such a gap means
    /// that the client never acknowledges results.
    /// </summary>
    public const ulong WindowMax = 1 << 20;
    /// <summary>
    /// The bytes that a session and a result count towards the size limit. They must never change, because all replicas
    /// must evict the same sessions.
    /// </summary>
    public const long SessionBytes = 256, ResultBytes = 48;
    private const int RingSlotsKept = 1024;

    private StoredCommandResult[] _ring = [];
    private long _contentBytes;

    public SessionId Id { get; } = id;
    /// <summary>
    /// The only range for which the session is valid, if it is a named session or was copied from another group
    /// together with that range. Zero for all other sessions.
    /// </summary>
    public RangeId Range { get; set; }
    public bool HasArrived => Range != default;
    public ulong TimeToLive { get; } = timeToLive;
    /// <summary>The group time of the session's last write, in microseconds.</summary>
    public ulong LastUsed { get; set; } = lastUsed;
    public ulong Deadline => LastUsed > ulong.MaxValue - TimeToLive ? ulong.MaxValue : LastUsed + TimeToLive;

    /// <summary>
    /// The lowest sequence number that the client has not acknowledged. It never decreases, and no earlier result is
    /// stored.
    /// </summary>
    public ulong LowestAwaited { get; private set; } = 1;
    /// <summary>
    /// The greatest sequence number that has a stored result. It is less than <see cref="LowestAwaited"/> if no result
    /// is stored.
    /// </summary>
    private ulong _highest;

    /// <summary>Known only for a named session that was opened at cluster version 6 or later.</summary>
    public RoutingKeys Keys { get; set; }

    /// <summary>The size of the results that <see cref="ShrinkResults"/> makes small.</summary>
    public long LargeBytes { get; private set; }

    public bool Ended { get; private set; }

    /// <summary>The links of the least-recently-used list, which <see cref="SessionList"/> maintains.</summary>
    public ClientSession? Older, Newer;

    /// <summary>
    /// The bytes that this session counts towards the size limit. Gaps in the sequence numbers count like results,
    /// because they occupy slots in the ring buffer.
    /// </summary>
    public long Bytes => SessionBytes + (long)Span * ResultBytes + _contentBytes + Keys.Bytes;

    private ulong Span => _highest < LowestAwaited ? 0 : _highest - LowestAwaited + 1;

    public SequenceState Find(ulong sequence, out StoredCommandResult answer)
    {
        answer = default;
        if (sequence < LowestAwaited) return SequenceState.Acknowledged;
        if (sequence - LowestAwaited >= WindowMax) return SequenceState.TooFarAhead;
        if (sequence > _highest) return SequenceState.New;
        answer = _ring[SlotOf(sequence)];
        return answer.Sequence == sequence ? SequenceState.Answered : SequenceState.New;
    }

    /// <summary>Stores the result of a sequence number that is <see cref="SequenceState.New"/>.</summary>
    public void Keep(in StoredCommandResult answer)
    {
        var offset = answer.Sequence - LowestAwaited;
        Invariant.That(answer.Sequence >= LowestAwaited && offset < WindowMax);
        if (offset >= (ulong)_ring.Length) Grow((int)offset + 1);
        ref var slot = ref _ring[SlotOf(answer.Sequence)];
        Invariant.That(slot.Sequence != answer.Sequence);
        slot = answer;
        Count(answer.Result, +1);
        if (answer.Sequence > _highest) _highest = answer.Sequence;
    }

    /// <summary>Discards the results of all lower sequence numbers, because the client has received them.</summary>
    public void Acknowledge(ulong lowestAwaited)
    {
        Invariant.That(lowestAwaited > LowestAwaited);
        var end = Math.Min(lowestAwaited, _highest + 1);
        for (var sequence = LowestAwaited; sequence < end; sequence++)
        {
            ref var slot = ref _ring[SlotOf(sequence)];
            if (slot.Sequence == sequence) Count(slot.Result, -1);
            slot = default;
        }
        LowestAwaited = lowestAwaited;
        if (Span == 0 && _ring.Length > RingSlotsKept) _ring = [];
        Invariant.That(Span > 0 || _contentBytes == 0);
    }

    /// <summary>Updates the range id of the stored results after a split or a merge.</summary>
    public void RenameResults(RangeId from, RangeId to)
    {
        foreach (ref var slot in _ring.AsSpan())
            if (slot.Sequence != 0 && slot.Range == from)
                slot = new StoredCommandResult(slot.Sequence, to, slot.Result);
    }

    public void ShrinkResults()
    {
        foreach (ref var slot in _ring.AsSpan())
        {
            if (LargeResults.BytesOf(slot.Result) == 0) continue;
            Count(slot.Result, -1);
            slot = new StoredCommandResult(slot.Sequence, slot.Range, LargeResults.Shrink(slot.Result));
            Count(slot.Result, +1);
        }
    }

    public SessionState ToRecord(IEnumerable<StoredCommandResult> answers) => Keys.WriteTo(new()
    {
        SessionGroup = Id.Group.Value, SessionIndex = Id.Index, TimeToLiveUs = TimeToLive, LastUsedUs = LastUsed,
        LowestAwaited = LowestAwaited, RangeId = Range.Value, Results = { answers.Select(a => a.ToRecord()) },
    });

    public static ClientSession FromRecord(SessionState record)
    {
        var id = new SessionId(new GroupId(record.SessionGroup), record.SessionIndex);
        var session = new ClientSession(id, record.TimeToLiveUs, record.LastUsedUs)
        {
            Range = new RangeId(record.RangeId), Keys = RoutingKeys.Of(record),
        };
        if (record.LowestAwaited > session.LowestAwaited) session.Acknowledge(record.LowestAwaited);
        foreach (var result in record.Results) session.Keep(StoredCommandResult.FromRecord(result));
        return session;
    }

    public void End()
    {
        Ended = true;
        _ring = [];
    }

    /// <summary>Returns the stored results in order of sequence number.</summary>
    public IEnumerable<StoredCommandResult> Answers()
    {
        // Iterate over offsets instead of sequence numbers. An earlier release may have logged the maximum sequence
        // number, and a loop over sequence numbers would then overflow.
        for (var offset = 0UL; offset < Span; offset++)
        {
            var sequence = LowestAwaited + offset;
            var answer = _ring[SlotOf(sequence)];
            if (answer.Sequence == sequence) yield return answer;
        }
    }

    private void Count(in CommandResult result, int sign)
    {
        _contentBytes += sign * result.ContentBytes;
        LargeBytes += sign * LargeResults.BytesOf(result);
    }

    private int SlotOf(ulong sequence) => (int)(sequence & (ulong)(_ring.Length - 1));

    private void Grow(int slots)
    {
        var old = Answers().ToList();
        _ring = new StoredCommandResult[System.Numerics.BitOperations.RoundUpToPowerOf2((uint)slots)];
        foreach (var answer in old) _ring[SlotOf(answer.Sequence)] = answer;
    }
}
