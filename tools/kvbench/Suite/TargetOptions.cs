using KvStore.Bench.Data;

namespace KvStore.Bench.Suite;

/// <summary>
/// The rows and the numeric options ("sizes") that the command line selects for a <see cref="TargetSuite"/>.
/// </summary>
internal sealed class TargetOptions
{
    private readonly TargetSuite _suite;
    private readonly Array _rows;
    private readonly Dictionary<string, double> _sizes;

    /// <exception cref="UsageException">An argument is out of range.</exception>
    public TargetOptions(TargetSuite suite, Arguments arguments)
    {
        (_suite, _rows) = (suite, suite.TakeRows(arguments));
        _sizes = suite.Sizes.ToDictionary(size => size.Name,
            size => Take(arguments, size.Name, arguments.Has("quick") ? size.Quick : size.Full));
        if (suite.Kind == SuiteKind.Large)
            KeyOrder = Arguments.Named<KeyOrder>("key-order", arguments.Text("key-order") ?? "random");
    }

    public KeyOrder KeyOrder { get; }

    public int Rounds => (int)_sizes["rounds"];

    public double Seconds => _sizes["seconds"];

    public int Pairs => (int)_sizes["pairs"];

    public int Groups => (int)_sizes["groups"];

    public int Ranges => (int)_sizes["ranges"];

    public int Keys => (int)_sizes["keys"];

    public int FittingKeys => (int)_sizes["fitting-keys"];

    public int DeletedKeys => (int)_sizes["deleted-keys"];

    public int Puts => (int)_sizes["puts"];

    public int Rate => (int)_sizes["rate"];

    public int Moves => (int)_sizes["moves"];

    public int Mebibytes => (int)_sizes["mebibytes"];

    public int MemoryMebibytes => (int)_sizes["memory-mebibytes"];

    public int RangeMebibytes => (int)_sizes["range-mebibytes"];

    public double Gigabytes => _sizes["gigabytes"];

    public double Fraction => _sizes["fraction"];

    public double PauseSeconds => _sizes["pause-seconds"];

    public double JitterSeconds => _sizes["jitter-seconds"];

    public TimeSpan QuietTime => TimeSpan.FromSeconds(_sizes["quiet-seconds"]);

    public TRow[] Rows<TRow>() where TRow : struct, Enum => (TRow[])_rows;

    /// <summary>
    /// Describes each numeric option that is set below its full-size default and affects a selected row.
    /// </summary>
    public IEnumerable<string> Reductions() =>
        from size in _suite.Sizes
        where _sizes[size.Name] < size.Full && (size.Rows.Length == 0 || _rows.Cast<object>()
            .Any(row => size.Rows.Split(' ').Contains($"{row}", StringComparer.OrdinalIgnoreCase)))
        select $"--{size.Name} {_sizes[size.Name]} instead of {size.Full}";

    private static double Take(Arguments arguments, string name, double fallback) => name switch
    {
        "seconds" or "pause-seconds" or "jitter-seconds" or "quiet-seconds" =>
            arguments.Real(name, fallback, 0.1, 86_400),
        "gigabytes" => arguments.Real(name, fallback, 0.001, 1000),
        "fraction" => arguments.Real(name, fallback, 0.001, 1),
        "groups" => arguments.Integer(name, (int)fallback, 5, 64),
        "ranges" => arguments.Integer(name, (int)fallback, 70, 1024),
        "keys" or "fitting-keys" or "puts" => arguments.Integer(name, (int)fallback, 1000, 1_000_000_000),
        "deleted-keys" => arguments.Integer(name, (int)fallback, 1, 10_000_000),
        "memory-mebibytes" => arguments.Integer(name, (int)fallback, 256, 1 << 20),
        "mebibytes" or "range-mebibytes" => arguments.Integer(name, (int)fallback, 1, 4096),
        _ => arguments.Integer(name, (int)fallback, 1, 10_000),
    };
}
