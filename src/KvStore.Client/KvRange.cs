namespace KvStore.Client;

/// <summary>
/// An interval of keys in byte order, from <see cref="Start"/> (inclusive) to <see cref="End"/> (exclusive).
/// </summary>
/// <param name="Start">The inclusive start, or empty for the beginning of the keyspace.</param>
/// <param name="End">The exclusive end, or empty for the end of the keyspace.</param>
public readonly record struct KvRange(KvBytes Start, KvBytes End)
{
    /// <summary>All keys of the keyspace. A deletion refuses any other interval whose bounds are both empty.</summary>
    public static KvRange All => new(default, default) { IsAll = true };

    /// <summary>Whether the caller has asked for all keys by name. It does not affect equality.</summary>
    internal bool IsAll { get; private init; }

    /// <summary>Returns the interval from a key (inclusive) to the end of the keyspace.</summary>
    public static KvRange From(KvBytes start) => new(start, default);

    /// <summary>Returns the interval that contains exactly one key.</summary>
    public static KvRange Single(KvBytes key) => new(key, new KvBytes((byte[])[.. key.Memory.Span, 0]));

    /// <summary>Returns the interval of keys that start with a prefix. An empty prefix matches all keys.</summary>
    public static KvRange Prefix(KvBytes prefix)
    {
        var end = prefix.Memory.ToArray();
        var length = end.Length;
        while (length > 0 && end[length - 1] == 0xFF) length--;
        if (length == 0) return new(prefix, default);
        end[length - 1]++;
        return new(prefix, new KvBytes(end.AsMemory(0, length)));
    }

    /// <summary>Returns whether both intervals have the same bounds.</summary>
    public bool Equals(KvRange other) => Start == other.Start && End == other.End;

    /// <inheritdoc/>
    public override int GetHashCode() => HashCode.Combine(Start, End);
}
