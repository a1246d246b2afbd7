using System.CommandLine;
using System.Numerics;

namespace KvStore.Bench.Suite;

/// <summary>The values of a benchmark's numeric options.</summary>
internal sealed class Sizes(Dictionary<string, double> values)
{
    public int Rounds => (int)values["rounds"];
    public double Seconds => values["seconds"];
    public int Seed => (int)values["seed"];
    public int Nodes => (int)values["nodes"];
    public int Groups => (int)values["groups"];
    public int Ranges => (int)values["ranges"];
    public int Keys => (int)values["keys"];
    public int FittingKeys => (int)values["fitting-keys"];
    public int CopiedKeys => (int)values["copied-keys"];
    public int RateKeys => (int)values["rate-keys"];
    public int Mebibytes => (int)values["mebibytes"];
    public int MemoryMebibytes => (int)values["memory-mebibytes"];
    public double Gigabytes => values["gigabytes"];
    public double Fraction => values["fraction"];
    public double LoadSeconds => values["load-seconds"];
    public double SdkSeconds => values["sdk-seconds"];
    public TimeSpan QuietTime => TimeSpan.FromSeconds(values["quiet-seconds"]);

    /// <summary>Describes each size that is below its full value and affects a selected row.</summary>
    public IEnumerable<string> Reductions(Benchmark benchmark, Row[] rows) =>
        from size in benchmark.Sizes
        where values[size.Name] < size.Full
            && (size.Rows.Length == 0 || rows.Any(row => size.Rows.Split(' ').Contains(row.Name)))
        select $"--{size.Name} {values[size.Name]} instead of {size.Full}";
}

/// <summary>One numeric option of a benchmark.</summary>
/// <param name="Full">The default, which is the size that the targets assume.</param>
/// <param name="Quick">The default with <c>--quick</c>, if that is smaller.</param>
/// <param name="Rows">The affected rows, separated by spaces, or an empty string for all rows.</param>
internal sealed record Size(string Name, double Full, double? Quick = null, string Rows = "", string Meaning = "")
{
    /// <summary>Declares the option, and returns the function that reads its value if it is given.</summary>
    public Func<ParseResult, double?> AddTo(ToolCommand command)
    {
        return Name switch
        {
            "seconds" or "load-seconds" or "quiet-seconds" => Between(0.1, 86_400),
            "sdk-seconds" => Between(3, 86_400),
            "seed" => Between(0, int.MaxValue),
            "nodes" => Between(3, 18),
            "gigabytes" => Between(0.001, 1000),
            "fraction" => Between(0.001, 1),
            "groups" => Between(5, 64),
            "ranges" => Between(70, 1024),
            "keys" or "copied-keys" or "rate-keys" => Between(1000, 100_000_000),
            "fitting-keys" => Between(1000, 1_000_000_000),
            "memory-mebibytes" => Between(256, 1 << 20),
            "mebibytes" => Between(1, 4096),
            _ => Between(1, 10_000),
        };

        Func<ParseResult, double?> Between<T>(T min, T max) where T : struct, INumber<T>
        {
            var option = command.OptionalNumber($"--{Name}", min, max);
            return parsed => parsed.GetValue(option) is { } value ? double.CreateChecked(value) : null;
        }
    }
}
