namespace KvStore.Bench.Suite.Indexes;

/// <summary>The rows of <c>tools/bench --indexes</c>, in the order in which they are measured.</summary>
internal enum IndexRow { Commands, Lookups, Pages, Inserts, Puts }
