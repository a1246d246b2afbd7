using System.Buffers;
using Google.Protobuf;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.Entries;

/// <summary>
/// Writes a <c>kvstore.statemachine.EntryPayload</c> from parts that are already serialized, so that a leader folds the
/// batches of its callers into one entry by copying bytes. One writer serves one loop: <see cref="Begin"/>, any number
/// of Add, <see cref="Finish"/>, and again. At most one OpenSession and one CreateRange an entry (their ids are its log
/// index).
/// </summary>
public sealed class EntryPayloadWriter
{
    private const int VarintBytesMax = 10;
    private readonly ArrayBufferWriter<byte> _buffer = new(4096);

    /// <summary>Bytes written since Begin.</summary>
    public int Length => _buffer.WrittenCount;

    /// <param name="groupTimeMicroseconds">The previous entry's group time plus the proposer's own monotonic time since
    /// it appended or received that one.</param>
    public void Begin(ulong groupTimeMicroseconds)
    {
        _buffer.ResetWrittenCount();
        WriteVarint(EntryPayloadView.GroupTimeTag);
        WriteVarint(groupTimeMicroseconds);
    }

    /// <summary>Tells backups when the entry was proposed.</summary>
    public void Date(ulong unixSecond)
    {
        WriteVarint(EntryPayloadView.UnixSecondTag);
        WriteVarint(unixSecond);
    }

    /// <summary>Records the cluster version under which the entry is proposed.</summary>
    public void AddClusterVersion(uint version)
    {
        WriteVarint(EntryPayloadView.ClusterVersionTag);
        WriteVarint(version);
    }

    /// <param name="rangeCommands">Serialized <c>RangeCommands</c>, validated.</param>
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

    /// <summary>The payload, a copy that the entry may keep.</summary>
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
