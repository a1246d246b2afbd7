using KvStore.Bench.Data;

namespace KvStore.Bench.Suite.Large;

/// <summary>The options of <c>tools/bench --large</c>.</summary>
internal sealed record LargeOptions(int Rounds, double Seconds, int FittingKeys, int Keys, int MemoryMebibytes,
    double Gigabytes, int Pairs, int Mebibytes)
{
    public const string Usage = """
        With --large, whose defaults are 3 rounds of 2 seconds, and which exits with code 1 if a target is missed:
          --quick                         uses one round and a quarter of the keys, data and memory
          --rows "keys restart"           the rows to measure (default all): memory, keys, restart, reclaim, cpu and bulk
          --key-order random|ascending    memory, keys and restart: the order of new keys (default random)
          --fitting-keys N                memory and reclaim: the final number of keys (default 20000000)
          --keys N                        keys: the number of keys (default 100000000)
          --memory-mebibytes N            keys: the node's memory limit (default 4096)
          --gigabytes N                   restart: the size of the values (default 10)
          --against DIR|RELEASE           cpu and bulk: the baseline (default 0.3.0)
          --pairs N                       cpu: pairs of measurements (default 11)
          --mebibytes N                   bulk: the data that is copied, moved and restored (default 128)
        """;

    /// <summary>The sizes that the targets name.</summary>
    private static readonly LargeOptions Full = new(Rounds: 3, Seconds: 2, FittingKeys: 20_000_000, Keys: 100_000_000,
        MemoryMebibytes: 4096, Gigabytes: 10, Pairs: 11, Mebibytes: 128);

    private static readonly LargeOptions Quick =
        Full with { Rounds = 1, Keys = 25_000_000, MemoryMebibytes = 1024, Gigabytes = 2.5, Pairs = 3 };

    public LargeRow[] Rows { get; init; } = [];

    public KeyOrder KeyOrder { get; init; }

    /// <exception cref="UsageException">An argument is out of range.</exception>
    public static LargeOptions Take(Arguments arguments)
    {
        var defaults = arguments.Has("quick") ? Quick : Full;
        return new(
            Rounds: arguments.Integer("rounds", defaults.Rounds, 1, 1000),
            Seconds: arguments.Real("seconds", defaults.Seconds, 0.1, 60),
            FittingKeys: arguments.Integer("fitting-keys", defaults.FittingKeys, 1000, 1_000_000_000),
            Keys: arguments.Integer("keys", defaults.Keys, 1000, 1_000_000_000),
            MemoryMebibytes: arguments.Integer("memory-mebibytes", defaults.MemoryMebibytes, 256, 1 << 20),
            Gigabytes: arguments.Real("gigabytes", defaults.Gigabytes, 0.001, 1000),
            Pairs: arguments.Integer("pairs", defaults.Pairs, 1, 1000),
            Mebibytes: arguments.Integer("mebibytes", defaults.Mebibytes, 1, 4096))
        {
            Rows = arguments.Subset<LargeRow>("rows"),
            KeyOrder = Arguments.Named<KeyOrder>("key-order", arguments.Text("key-order") ?? "random"),
        };
    }

    /// <summary>Describes each size that is below its default and affects a selected row.</summary>
    public IEnumerable<string> Reductions()
    {
        (string Name, double Value, double Default, LargeRow? Row)[] sizes =
        [
            ("rounds", Rounds, Full.Rounds, null), ("seconds", Seconds, Full.Seconds, null),
            ("fitting-keys", FittingKeys, Full.FittingKeys, LargeRow.Memory), ("keys", Keys, Full.Keys, LargeRow.Keys),
            ("fitting-keys", FittingKeys, Full.FittingKeys, LargeRow.Reclaim),
            ("memory-mebibytes", MemoryMebibytes, Full.MemoryMebibytes, LargeRow.Keys),
            ("gigabytes", Gigabytes, Full.Gigabytes, LargeRow.Restart), ("pairs", Pairs, Full.Pairs, LargeRow.Cpu),
            ("mebibytes", Mebibytes, Full.Mebibytes, LargeRow.Bulk),
        ];
        return (
            from size in sizes
            where size.Value < size.Default && (size.Row is not { } row || Rows.Contains(row))
            select $"--{size.Name} {size.Value} instead of {size.Default}").Distinct();
    }
}
