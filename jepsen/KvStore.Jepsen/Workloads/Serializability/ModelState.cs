using System.Collections.Immutable;

namespace KvStore.Jepsen.Workloads.Serializability;

/// <summary>The state of the sequential model. It knows nothing of ranges, groups, locks or index entries.</summary>
internal sealed record ModelState
{
    public ImmutableSortedDictionary<string, ModelValue> Keys { get; init; } =
        ImmutableSortedDictionary.Create<string, ModelValue>(StringComparer.Ordinal);

    /// <summary>The payloads of all jobs.</summary>
    public ImmutableSortedSet<string> Jobs { get; init; } = ImmutableSortedSet.Create<string>(StringComparer.Ordinal);

    public ImmutableSortedSet<ulong> RevokedLeases { get; init; } = [];

    public ulong AcquiredToken { get; init; }

    public ulong ReleasedToken { get; init; }

    /// <summary>Returns the states in which one more key has expired or has been deleted with its lease.</summary>
    public IEnumerable<ModelState> Expiries() =>
        from key in Keys
        let lifetime = key.Value.Lifetime
        where lifetime.TtlMs is > 0 and < Lifetime.LongTtlMs || RevokedLeases.Contains(lifetime.Lease)
        select this with { Keys = Keys.Remove(key.Key) };

    public bool Equals(ModelState? other) => other is not null
        && AcquiredToken == other.AcquiredToken
        && ReleasedToken == other.ReleasedToken
        && Keys.Keys.SequenceEqual(other.Keys.Keys)
        && Keys.Values.SequenceEqual(other.Keys.Values)
        && Jobs.SequenceEqual(other.Jobs)
        && RevokedLeases.SequenceEqual(other.RevokedLeases);

    public override int GetHashCode() => Keys.Values.Aggregate(Jobs.Count, HashCode.Combine);

    public override string ToString() => string.Join('\n', Keys.Select(key => $"  {key.Key}: {key.Value}"));
}

/// <summary>A stored value with its metadata.</summary>
internal sealed record ModelValue(string Text, Lifetime Lifetime, ulong Version, ulong CreateRevision,
    ulong ModRevision)
{
    /// <summary>A revision that no get has returned yet. It is greater than those that the key had before.</summary>
    public const ulong Unseen = ulong.MaxValue;

    public static readonly ModelValue Missing = new("", default, 0, 0, 0);
}
