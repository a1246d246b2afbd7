namespace KvStore.Client;

/// <summary>The condition that a key must meet for a compare-and-swap to write it.</summary>
public readonly struct KvExpectation
{
    private KvExpectation(KvExpectationKind kind, KvBytes value, ulong revision)
    {
        Kind = kind;
        ExpectedValue = value;
        ExpectedRevision = revision;
    }

    /// <summary>The key must not exist.</summary>
    public static KvExpectation Absent => default;

    /// <summary>The kind of condition.</summary>
    public KvExpectationKind Kind { get; }

    internal KvBytes ExpectedValue { get; }

    internal ulong ExpectedRevision { get; }

    /// <summary>The key must exist with exactly this value.</summary>
    public static KvExpectation Value(KvBytes value) => new(KvExpectationKind.Value, value, 0);

    /// <summary>The key's last write must have this revision. Revision 0 means that the key must not exist.</summary>
    public static KvExpectation ModRevision(ulong revision) => new(KvExpectationKind.ModRevision, default, revision);

    /// <summary>Expects the given value, like <see cref="Value"/>.</summary>
    public static implicit operator KvExpectation(KvBytes value) => Value(value);

    /// <summary>Expects the UTF-8 encoding of the text, like <see cref="Value"/>.</summary>
    public static implicit operator KvExpectation(string value) => Value(value);

    /// <summary>Expects the given value, like <see cref="Value"/>.</summary>
    public static implicit operator KvExpectation(byte[] value) => Value(value);

    /// <summary>Expects the given value, like <see cref="Value"/>.</summary>
    public static implicit operator KvExpectation(ReadOnlyMemory<byte> value) => Value(value);

    /// <summary>Expects the given value, like <see cref="Value"/>.</summary>
    public static implicit operator KvExpectation(Memory<byte> value) => Value(value);

    /// <summary>Expects a copy of the given bytes, like <see cref="Value"/>.</summary>
    public static implicit operator KvExpectation(ReadOnlySpan<byte> value) => Value(value);
}

/// <summary>The kinds of <see cref="KvExpectation"/>.</summary>
public enum KvExpectationKind
{
    /// <summary>The key must not exist.</summary>
    Absent,
    /// <summary>The key must have a given value.</summary>
    Value,
    /// <summary>The key's last write must have a given revision.</summary>
    ModRevision,
}
