namespace KvStore.Bench.Suite;

/// <summary>How the group leaders are distributed. Each value is the number of nodes that lead groups.</summary>
internal enum LeaderPlacement
{
    One = 1,
    Two = 2,
    Spread = 3,
}
