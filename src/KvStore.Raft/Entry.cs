namespace KvStore.Raft;

/// <summary>An immutable entry of a Raft log. The payload must not be modified after the entry is created.</summary>
public sealed class Entry(Term term, LogIndex index, EntryKind kind, ReadOnlyMemory<byte> payload)
{
    public Term Term { get; } = term;
    public LogIndex Index { get; } = index;
    public EntryKind Kind { get; } = kind;
    public ReadOnlyMemory<byte> Payload { get; } = payload;

    /// <summary>The size in bytes that counts against limits: the payload plus a fixed overhead.</summary>
    public int Size => Payload.Length + OverheadBytes;

    /// <summary>The fixed overhead per entry that is included in <see cref="Size"/>.</summary>
    public const int OverheadBytes = 32;

    public override string ToString() => $"{Term}/{Index} {Kind} {Payload.Length} B";
}
