using System.Buffers;
using Google.Protobuf;
using KvStore.Shared.Updates;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.Entries;

/// <summary>
/// Writes a <c>kvstore.statemachine.EntryPayload</c> from messages that are already serialized, so that a leader can
/// combine the batches of its callers into one entry by copying bytes. Each replica loop reuses one writer: it calls
/// <see cref="Begin"/>, then Add any number of times, then <see cref="Finish"/>. An entry may contain at most one
/// OpenSession and one CreateRange, because their ids are derived from its log index.
/// </summary>
public sealed class EntryPayloadWriter
{
    private const int VarintBytesMax = 10;
    /// <summary>
    /// The initial size of the buffer, and the largest size at which it is reused. If a rare large entry has grown the
    /// buffer beyond that size, the next entry starts with a new buffer.
    /// </summary>
    private const int FirstBytes = 4096, KeptBytesMax = 8 << 20;
    private ArrayBufferWriter<byte> _buffer = new(FirstBytes);

    /// <summary>Bytes written since Begin.</summary>
    public int Length => _buffer.WrittenCount;

    /// <param name="groupTimeMicroseconds">The previous entry's group time, plus the time that has passed on the
    /// proposer's monotonic clock since it appended or received that entry.</param>
    public void Begin(ulong groupTimeMicroseconds)
    {
        if (_buffer.Capacity > KeptBytesMax) _buffer = new(FirstBytes);
        _buffer.ResetWrittenCount();
        WriteVarint(EntryPayloadView.GroupTimeTag);
        WriteVarint(groupTimeMicroseconds);
    }

    /// <summary>
    /// Records the time at which the entry is proposed. Continuous backups use it as the timestamp of the writes.
    /// </summary>
    public void Date(ulong unixSecond)
    {
        WriteVarint(EntryPayloadView.UnixSecondTag);
        WriteVarint(unixSecond);
    }

    /// <summary>Records the Unix microsecond that the wall clocks of a majority have not passed.</summary>
    public void AddWallClock(ulong microseconds)
    {
        WriteVarint(EntryPayloadView.WallClockTag);
        WriteVarint(microseconds);
    }

    /// <summary>Makes the entry count the downtime until a Unix microsecond that a majority has reached.</summary>
    public void AddResumption(ulong microseconds)
    {
        WriteVarint(EntryPayloadView.ResumedAtTag);
        WriteVarint(microseconds);
    }

    /// <summary>Records the cluster version under which the entry is proposed.</summary>
    public void AddClusterVersion(uint version)
    {
        WriteVarint(EntryPayloadView.ClusterVersionTag);
        WriteVarint(version);
    }

    /// <summary>
    /// Records the leader's maximum value size if a patch could exceed it. The size of a patched document is known only
    /// during apply, where the settings of the replicas may differ.
    /// </summary>
    public void AddValueLimit(int bytesMax)
    {
        if (bytesMax >= UpdateLimits.JsonBytesMax) return;
        WriteVarint(EntryPayloadView.ValueBytesMaxTag);
        WriteVarint((ulong)bytesMax);
    }

    /// <param name="rangeCommands">A serialized <c>RangeCommands</c> that has passed validation.</param>
    public void Add(ReadOnlySpan<byte> rangeCommands)
    {
        WriteVarint(EntryPayloadView.RangeCommandsTag);
        WriteVarint((ulong)rangeCommands.Length);
        _buffer.Write(rangeCommands);
    }

    public void Add(GroupCommand command)
    {
        ArgumentNullException.ThrowIfNull(command);
        var size = command.CalculateSize();
        WriteVarint(EntryPayloadView.GroupCommandTag);
        WriteVarint((ulong)size);
        command.WriteTo(_buffer.GetSpan(size)[..size]);
        _buffer.Advance(size);
    }

    /// <summary>Returns a copy of the payload, which the entry may keep.</summary>
    public byte[] Finish() => _buffer.WrittenSpan.ToArray();

    private void WriteVarint(ulong value)
    {
        var span = _buffer.GetSpan(VarintBytesMax);
        var length = 0;
        for (; value >= 0x80; value >>= 7) span[length++] = (byte)(value | 0x80);
        span[length++] = (byte)value;
        _buffer.Advance(length);
    }
}
