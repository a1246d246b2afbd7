namespace KvStore.Bench.Data;

/// <summary>The order in which new keys arrive.</summary>
internal enum KeyOrder
{
    /// <summary>Each new key sorts at a random position among the existing keys, as hashes and random ids do.</summary>
    Random,

    /// <summary>Each new key sorts after all existing keys of its range, as counters and timestamps do.</summary>
    Ascending,
}
