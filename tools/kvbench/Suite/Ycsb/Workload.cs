namespace KvStore.Bench.Suite.Ycsb;

/// <summary>
/// A core workload of the Yahoo! Cloud Serving Benchmark (YCSB). <paramref name="MainShare"/> of its operations are
/// <paramref name="Main"/>, and the rest are <paramref name="Other"/>.
/// </summary>
internal sealed record Workload(string Name, double MainShare, Operation Main, Operation Other, string Description)
{
    public static readonly Workload[] All =
    [
        new("a", 0.5, Operation.Read, Operation.Update, "50% reads, 50% updates"),
        new("b", 0.95, Operation.Read, Operation.Update, "95% reads, 5% updates"),
        new("c", 1, Operation.Read, Operation.Read, "only reads"),
        new("d", 0.95, Operation.ReadLatest, Operation.Insert, "95% reads of recent records, 5% inserts"),
        new("e", 0.95, Operation.Scan, Operation.Insert, "95% scans, 5% inserts"),
        new("f", 0.5, Operation.Read, Operation.ReadModifyWrite, "50% reads, 50% read-modify-writes"),
    ];

    public Operation NextOperation() => Random.Shared.NextDouble() < MainShare ? Main : Other;
}
