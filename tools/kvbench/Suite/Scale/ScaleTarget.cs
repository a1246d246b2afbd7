namespace KvStore.Bench.Suite.Scale;

/// <summary>The rows of the table that <c>tools/bench --scale</c> prints.</summary>
internal enum ScaleTarget
{
    Move,
    Grow,
    Hot,
    Groups,
}
