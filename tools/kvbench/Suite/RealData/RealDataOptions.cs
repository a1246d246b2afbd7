namespace KvStore.Bench.Suite.RealData;

/// <summary>The options of <c>tools/bench --real-data</c>.</summary>
/// <param name="Fraction">The part of the full data and memory sizes that the rows use.</param>
internal sealed record RealDataOptions(RealDataRow[] Rows, int Rounds, double Seconds, int Pairs, double Fraction)
{
    public const string Usage = """
        With --real-data, whose defaults are 3 rounds of 2 seconds, and which exits with code 1 if a target is missed:
          --quick                         uses a quarter of the data under a quarter of the memory
          --fraction N                    uses another part of both, such as 0.01 to try the benchmark
          --rows "scan json"              the rows to measure (default all): scan, json, backup, random, restore,
                                          lists, api, ycsb, puts, cpu and cache
          --against DIR|RELEASE           restore and cpu: the baseline (default 0.4.0)
          --pairs N                       cpu: pairs of measurements (default 5)
        """;

    private const int FullRounds = 3, FullSeconds = 2, FullPairs = 5;
    private const int MemoryMebibytesMin = 512, FullRecordMebibytes = 256, RecordMebibytesMin = 16;

    /// <exception cref="UsageException">An argument is out of range.</exception>
    public static RealDataOptions Take(Arguments arguments) => new(arguments.Subset<RealDataRow>("rows"),
        Rounds: arguments.Integer("rounds", FullRounds, 1, 1000),
        Seconds: arguments.Real("seconds", FullSeconds, 0.1, 60),
        Pairs: arguments.Integer("pairs", FullPairs, 1, 1000),
        Fraction: arguments.Real("fraction", arguments.Has("quick") ? 0.25 : 1, 0.001, 1));

    /// <summary>Returns the memory limit of a node that has <paramref name="full"/> MiB in a full run.</summary>
    public int MemoryMebibytes(int full) => Math.Max(MemoryMebibytesMin, (int)(full * Fraction));

    /// <summary>Returns the settings of such a node. Balancing is off, because moves would copy the records.</summary>
    public Dictionary<string, object> Settings(int fullMemoryMebibytes) => new()
    {
        ["MemoryMebibytesMax"] = MemoryMebibytes(fullMemoryMebibytes), ["BalanceNewCluster"] = false,
        ["RecordMemoryMebibytes"] = Math.Max(RecordMebibytesMin, (int)(FullRecordMebibytes * Fraction)),
    };

    /// <summary>Describes each size that is below its default.</summary>
    public IEnumerable<string> Reductions()
    {
        if (Fraction < 1) yield return $"{100 * Fraction:0.#}% of the data and of the memory limits";
        if (Rounds < FullRounds) yield return $"--rounds {Rounds} instead of {FullRounds}";
        if (Seconds < FullSeconds) yield return $"--seconds {Seconds} instead of {FullSeconds}";
        if (Pairs < FullPairs && Rows.Contains(RealDataRow.Cpu))
            yield return $"--pairs {Pairs} instead of {FullPairs}";
    }
}
