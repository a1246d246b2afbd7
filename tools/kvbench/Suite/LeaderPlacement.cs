namespace KvStore.Bench.Suite;

/// <summary>The value is the number of nodes that lead groups.</summary>
internal enum LeaderPlacement
{
    One = 1,
    Two = 2,
    Spread = 3,
}
