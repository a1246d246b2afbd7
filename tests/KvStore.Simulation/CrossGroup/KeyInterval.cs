namespace KvStore.Simulation.CrossGroup;

/// <summary>The keys from <paramref name="Start"/> up to and excluding <paramref name="End"/>.</summary>
internal readonly record struct KeyInterval(string Start, string End)
{
    public static KeyInterval Of(string key) => new(key, key + '\0');

    public static KeyInterval Under(string prefix) => new(prefix, prefix[..^1] + (char)(prefix[^1] + 1));

    /// <summary>
    /// Whether the interval contains the key. An empty <see cref="End"/> means the end of the keyspace.
    /// </summary>
    public bool Contains(string key) =>
        string.CompareOrdinal(key, Start) >= 0 && (End.Length == 0 || string.CompareOrdinal(key, End) < 0);

    public override string ToString() => End == Start + '\0' ? $"\"{Start}\"" : $"[{Start}, {End})";
}
