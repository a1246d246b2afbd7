namespace KvStore.Linearizability;

/// <summary>
/// The resource limits of a check. If a limit is reached, the affected keys remain undecided, and the verdict is
/// <see cref="Verdict.Unknown"/> unless a violation is found on other keys.
/// </summary>
public sealed record CheckOptions
{
    private const long MebiByte = 1 << 20;

    /// <summary>
    /// The memory that the search may use, in bytes, excluding the history itself. The range is 1 MiB to 3 GiB, and the
    /// default is 1 GiB.
    /// </summary>
    /// <exception cref="ArgumentOutOfRangeException">The value is outside this range.</exception>
    public long MemoryBytesMax
    {
        get;
        init => field = value is >= MebiByte and <= 3072 * MebiByte
            ? value
            : throw new ArgumentOutOfRangeException(nameof(MemoryBytesMax), value, "expected 1 MiB to 3 GiB");
    } = 1024 * MebiByte;

    /// <summary>
    /// The maximum number of state transitions to try, for all keys together and including the search that explains a
    /// violation. The default is unlimited. The same history and limit give the same result on every machine.
    /// </summary>
    public long StepsMax { get; init; } = long.MaxValue;

    /// <summary>
    /// The time limit, which is checked at intervals of well under a second. The default is unlimited.
    /// </summary>
    public TimeSpan? TimeMax { get; init; }
}
