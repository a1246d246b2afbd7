using System.Diagnostics;

namespace KvStore.Jepsen.Workloads;

/// <summary>
/// The small set of keys that all clients currently use, spread over different ranges and groups. The keys are replaced
/// one at a time after several seconds, so each key sees several faults but no more operations than the checker can
/// search. Thread-safe.
/// </summary>
internal sealed class RotatingKeys(string name, int slots, TimeSpan lifetime)
{
    private readonly long _start = Stopwatch.GetTimestamp();
    private readonly Lock _gate = new();
    private readonly SortedSet<string> _used = new(StringComparer.Ordinal);

    /// <summary>One prefix in each range. The default keyspace begins with ranges split at g, n and t.</summary>
    public static IReadOnlyList<string> Prefixes { get; } = ["a", "h", "p", "u"];

    /// <summary>All keys that have been picked so far.</summary>
    public IReadOnlyList<string> Used
    {
        get
        {
            lock (_gate) return [.. _used];
        }
    }

    /// <summary>Spreads consecutive numbers over the ranges.</summary>
    public static string Prefix(int number) => Prefixes[number % Prefixes.Count];

    public string Pick(Random random)
    {
        var slot = random.Next(slots);
        // Stagger the slots, so that their keys are replaced at different times.
        var age = Stopwatch.GetElapsedTime(_start) + (lifetime * slot / slots);
        var key = $"{Prefix(slot)}/{name}/{slot}-{(int)(age / lifetime)}";
        lock (_gate) _used.Add(key);
        return key;
    }
}
