using KvStore.Shared.Wire;

namespace KvStore.StateMachine.Entries;

/// <summary>
/// A zero-copy view of a serialized <c>kvstore.statemachine.EntryPayload</c>, with its header fields and its commands.
/// </summary>
internal ref struct EntryPayloadView
{
    public const uint GroupTimeTag = (1 << 3) | WireReader.Varint;
    public const uint RangeCommandsTag = (2 << 3) | WireReader.LengthDelimited;
    public const uint GroupCommandTag = (3 << 3) | WireReader.LengthDelimited;
    public const uint ClusterVersionTag = (4 << 3) | WireReader.Varint;
    public const uint ValueBytesMaxTag = (5 << 3) | WireReader.Varint;
    public const uint WallClockTag = (6 << 3) | WireReader.Varint;
    public const uint ResumedAtTag = (7 << 3) | WireReader.Varint;
    public const uint UnixSecondTag = (50 << 3) | WireReader.Varint;

    private ReadOnlySpan<byte> _bytes;

    public ulong GroupTime { get; private set; }
    /// <summary>The leader's wall clock in Unix seconds, or 0 if the entry has no timestamp.</summary>
    public ulong UnixSecond { get; private set; }
    /// <summary>The Unix microsecond that a majority's wall clocks have not passed, or 0.</summary>
    public ulong WallClock { get; private set; }
    /// <summary>After downtime, the Unix microsecond that a majority's wall clocks have reached. Otherwise 0.</summary>
    public ulong ResumedAt { get; private set; }
    /// <summary>The cluster version recorded in the entry, or 0 if it was proposed below cluster version 3.</summary>
    public uint ClusterVersion { get; private set; }
    /// <inheritdoc cref="EntryContext.ValueBytesMax"/>
    public uint ValueBytesMax { get; private set; }
    public int RangeCommandsCount { get; private set; }
    public int GroupCommandsCount { get; private set; }
    public bool Malformed { get; private set; }

    public static EntryPayloadView Read(ReadOnlySpan<byte> bytes)
    {
        var view = new EntryPayloadView { _bytes = bytes };
        var reader = new WireReader(bytes);
        while (reader.TryReadTag(out var tag))
        {
            if (tag == GroupTimeTag)
            {
                view.GroupTime = reader.ReadVarint();
                continue;
            }
            if (tag == RangeCommandsTag) view.RangeCommandsCount++;
            if (tag == GroupCommandTag) view.GroupCommandsCount++;
            if (tag == UnixSecondTag) view.UnixSecond = reader.ReadVarint();
            else if (tag == ClusterVersionTag) view.ClusterVersion = (uint)reader.ReadVarint();
            else if (tag == ValueBytesMaxTag) view.ValueBytesMax = (uint)reader.ReadVarint();
            else if (tag == WallClockTag) view.WallClock = reader.ReadVarint();
            else if (tag == ResumedAtTag) view.ResumedAt = reader.ReadVarint();
            else reader.Skip(tag);
        }
        view.Malformed = reader.Malformed;
        return view;
    }

    /// <summary>The serialized RangeCommands messages, in order.</summary>
    public readonly RepeatedFieldEnumerator RangeCommands => new(_bytes, RangeCommandsTag);
    /// <summary>The serialized GroupCommand messages, in order.</summary>
    public readonly RepeatedFieldEnumerator GroupCommands => new(_bytes, GroupCommandTag);
}
