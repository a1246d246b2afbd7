namespace KvStore.Bench.Suite.Scale;

/// <summary>The options of <c>tools/bench --scale</c>. The defaults are the sizes that the targets name.</summary>
internal sealed record ScaleOptions(ScaleTarget[] Rows, int RangeMebibytes, int Moves, TimeSpan QuietTime, int Groups,
    int Ranges)
{
    public const string Usage = """
        With --scale, which exits with code 1 after a failed call or a lost or repeated event:
          --rows "move grow hot groups"   the rows to measure (default all)
          --range-mebibytes N             move: the size of the range (default 64)
          --moves N                       move: how often the range is moved (default 50)
          --keys N                        grow: keys in the keyspace (default 2000000)
          --quiet-seconds N               grow: how long nothing may move afterwards (default 600)
          --groups N, --ranges N          groups: the groups of the large cluster, and the ranges of both
                                          clusters (default 16 and 1024)
        """;

    /// <exception cref="UsageException">An argument is out of range.</exception>
    public static ScaleOptions Take(Arguments arguments) => new(
        Rows: arguments.Text("rows")?.Split([' ', ','], StringSplitOptions.RemoveEmptyEntries)
            .Select(row => Arguments.Named<ScaleTarget>("rows", row)).ToArray() ?? Enum.GetValues<ScaleTarget>(),
        RangeMebibytes: arguments.Integer("range-mebibytes", 64, 1, 4096),
        Moves: arguments.Integer("moves", 50, 1, 10_000),
        QuietTime: TimeSpan.FromSeconds(arguments.Real("quiet-seconds", 600, 1, 86_400)),
        Groups: arguments.Integer("groups", 16, 5, 64),
        Ranges: arguments.Integer("ranges", 1024, 70, 1024));
}
