namespace KvStore.Bench.Suite.Indexes;

/// <summary>The options of <c>tools/bench --indexes</c>.</summary>
internal sealed record IndexOptions(IndexRow[] Rows, int Rounds, double Seconds, int Pairs)
{
    public const string Usage = """
        With --indexes, whose defaults are 3 rounds of 2 seconds, and which exits with code 1 if a target is missed:
          --rows "lookups pages"          the rows to measure (default all): commands, lookups, pages, inserts and puts
          --postgres DIR                  the directory of PostgreSQL's programs (default the PATH)
          --against DIR|RELEASE           puts: the baseline (default 0.5.0)
          --pairs N                       puts: pairs of measurements (default 11)
        """;

    /// <exception cref="UsageException">An argument is out of range.</exception>
    public static IndexOptions Take(Arguments arguments) => new(arguments.Subset<IndexRow>("rows"),
        arguments.Integer("rounds", 3, 1, 1000), arguments.Real("seconds", 2, 0.1, 60),
        arguments.Integer("pairs", 11, 1, 1000));
}
