namespace KvStore.Bench.Data;

/// <summary>The order in which new keys arrive.</summary>
internal enum KeyOrder
{
    /// <summary>Each key lies at a random place among the earlier ones, as with hashes and random ids.</summary>
    Random,

    /// <summary>Each key follows the last one of its range, as with counters and timestamps.</summary>
    Ascending,
}
