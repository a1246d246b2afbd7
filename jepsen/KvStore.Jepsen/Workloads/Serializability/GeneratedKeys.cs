namespace KvStore.Jepsen.Workloads.Serializability;

/// <summary>The keys and values of generated transactions. They are so few that transactions collide.</summary>
internal static class GeneratedKeys
{
    public const string RecordPrefix = "g/", LedgerPrefix = "gs-", LedgerCounter = "gz";

    /// <summary>The name of the queue and of the lock.</summary>
    public const string Name = "generated";

    /// <summary>A record has a seat and may have a code, which are numbers below these.</summary>
    public const int Seats = 4, Codes = 6;

    /// <summary>A bounded increment keeps its counter between 0 and this number.</summary>
    public const int CounterMax = 5;

    public static readonly string[] Tenants = ["a", "b"];

    /// <summary>The first record has no tenant, and its index entries have an empty value.</summary>
    public static readonly string[] Records = [RecordPrefix, "g/a/0", "g/a/1", "g/a/2", "g/b/0", "g/b/1", "g/b/2"];

    public static readonly string[] Counters = ["gn0", "gn1", "gn2"];

    /// <summary>The keys at which intervals and ranges begin and end, in order.</summary>
    public static readonly string[] Bounds =
        [.. Records[..4], "g/b/", .. Records[4..], .. Counters, LedgerPrefix, LedgerCounter];

    public static readonly KeySpan
        AllRecords = new(RecordPrefix, Counters[0]),
        Ledger = new(LedgerPrefix, LedgerCounter),
        All = new(RecordPrefix, "h");

    public static T Pick<T>(this Random random, IReadOnlyList<T> choices) => choices[random.Next(choices.Count)];

    public static bool Chance(this Random random, int percent) => random.Next(100) < percent;
}
