using KvStore.Bench.Data;
using KvStore.Bench.Suite.Ycsb;

namespace KvStore.Bench.Suite;

/// <summary>The options of <c>tools/bench</c>, which <see cref="SuiteCommand"/> explains.</summary>
/// <param name="Rows">The selected rows.</param>
internal sealed record SuiteOptions(Benchmark Benchmark, Row[] Rows, Sizes Sizes)
{
    public int Rounds { get; init; }
    public double Seconds { get; init; }
    public double WarmUpSeconds { get; init; }
    public required int[] Callers { get; init; }
    public int Keys { get; init; }
    public KeyOrder KeyOrder { get; init; }
    public int Clients { get; init; }
    public LeaderPlacement Leaders { get; init; }
    public Checkout? Against { get; init; }
    public required PeerProgram Etcd { get; init; }
    public required PeerProgram Valkey { get; init; }
    public required PeerProgram Postgres { get; init; }
    public bool WithDotNext { get; init; }
    public required YcsbOptions Ycsb { get; init; }
    public int BasePort { get; init; }

    /// <summary>The first port of a second KvStore cluster.</summary>
    public int SecondPort => BasePort + 20;

    public int EtcdPort => BasePort + 40;

    public int DotNextPort => BasePort + 60;

    /// <summary>The port of the PostgreSQL primary. The standbys use the next higher ports.</summary>
    public int PostgresPort => BasePort + 80;

    /// <summary>The port of the Valkey primary. The replicas use the next higher ports.</summary>
    public int ValkeyPort => BasePort + 90;

    public bool WithEtcd => Etcd.Version is not null;

    /// <summary>Whether <c>tools/bench</c> must supply the previous release as the baseline.</summary>
    public bool LacksBaseline => Against is null && Rows.Any(row => row.NeedsBaseline);
}
