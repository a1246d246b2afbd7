namespace KvStore.Client.Internal.Recipes.Jobs;

/// <summary>
/// The state of a <see cref="JobSearch{TJob}"/> on which fairness and redelivery depend. Each HTTP request has a new
/// search, so a node keeps this state between requests. Thread-safe.
/// </summary>
internal sealed class SearchHistory(TimeProvider time)
{
    /// <summary>The most jobs in a row that are taken from one list while the other list has a due job.</summary>
    private const int StreakMax = 8;

    private readonly Lock _gate = new();
    private long? _sweptAt;
    private volatile int _streak;

    /// <summary>
    /// How many jobs in a row were taken from one list while the other had a due job. The number is positive for the
    /// first list, and negative for the second.
    /// </summary>
    public int Streak { get => _streak; set => _streak = value; }

    public UnreadableJobs Unreadable { get; } = new(time);

    /// <summary>Returns true, to one caller, if no sweep has started within the interval.</summary>
    public bool TryClaimSweep(TimeSpan interval)
    {
        lock (_gate)
        {
            if (_sweptAt is { } swept && time.GetElapsedTime(swept) < interval) return false;
            _sweptAt = time.GetTimestamp();
            return true;
        }
    }

    public void ForgetSweep()
    {
        lock (_gate) _sweptAt = null;
    }

    /// <summary>
    /// Merges two lists of due jobs in the order of arrival, and keeps the order within each. Jobs that were stored
    /// long ago can become due faster than workers take them, so the length of a streak is limited.
    /// </summary>
    /// <param name="first">The jobs of the first list.</param>
    /// <param name="second">The jobs of the second list.</param>
    /// <param name="isOlder">Whether a job of the first list has arrived before one of the second.</param>
    public List<JobCandidate> Merge(List<JobCandidate> first, List<JobCandidate> second,
        Func<JobCandidate, JobCandidate, bool> isOlder)
    {
        var merged = new List<JobCandidate>(first.Count + second.Count);
        var (left, right, streak) = (0, 0, Streak);
        while (left < first.Count && right < second.Count)
        {
            var takesFirst = Math.Abs(streak) >= StreakMax ? streak < 0 : isOlder(first[left], second[right]);
            streak = takesFirst ? Math.Max(streak, 0) + 1 : Math.Min(streak, 0) - 1;
            merged.Add((takesFirst ? first[left++] : second[right++]) with { Streak = streak });
        }
        merged.AddRange(first.Skip(left).Concat(second.Skip(right)));
        return merged;
    }
}
