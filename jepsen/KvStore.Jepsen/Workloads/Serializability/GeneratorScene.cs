using System.Collections.Concurrent;

namespace KvStore.Jepsen.Workloads.Serializability;

/// <summary>
/// What all clients of one run know: its mix of operations, and the indexes, leases, tokens and revisions that
/// earlier calls have returned. Thread-safe.
/// </summary>
/// <param name="random">Draws the mix, so that some runs concentrate on a few kinds of operations.</param>
internal sealed class GeneratorScene(Random random)
{
    private int _stamps;

    public bool HasUniqueCodes { get; private init; } = random.Chance(50);

    public bool SharesCommits { get; } = random.Chance(20);

    public int QueryPercent { get; } = random.Next(10, 80);

    /// <summary>How many calls compete for one seat, which is the shortest way to write skew.</summary>
    public int RacePercent { get; private init; } = random.Pick([5, 10, 40]);

    public int OneShotPercent { get; } = random.Next(10, 60);

    /// <summary>How many writes have a lease or a TTL.</summary>
    public int LifetimePercent { get; } = random.Next(25);

    /// <summary>The indexes that are ready. The array is replaced, and never changed.</summary>
    public GeneratedIndex[] Indexes { get; set; } = [];

    /// <summary>The newest lease and its predecessor, which has usually been revoked.</summary>
    public ulong[] Leases { get; set; } = [0, 0];

    /// <summary>The newest fencing token and its predecessor.</summary>
    public ulong[] Tokens { get; set; } = [0, 0];

    /// <summary>The last result of a plain get of each key.</summary>
    public ConcurrentDictionary<string, (Step.Inspect Metadata, string Value)> Seen { get; } = new();

    /// <summary>
    /// Returns a scene in which a stalled commit keeps its rivals. Other kinds of calls, or an index that is never
    /// dropped, would soon make all callers wait for its locks.
    /// </summary>
    public static GeneratorScene OfRaces(Random random) => new(random) { RacePercent = 100, HasUniqueCodes = false };

    public int NextStamp() => Interlocked.Increment(ref _stamps);
}
