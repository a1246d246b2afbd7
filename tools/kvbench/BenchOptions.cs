using System.CommandLine;
using System.Diagnostics;
using System.Globalization;

namespace KvStore.Bench;

internal enum TargetKind
{
    Session,
    Unary,
    Etcd,
    DotNext,
}

internal enum LoadKind
{
    Put,
    Get,
    Txn64,
    Transfer,
    HotPair,
    HotAdd,
}

/// <summary>The options of one measurement.</summary>
internal sealed record BenchOptions
{
    public static readonly ToolCommand Line = ClusterAccess.NewCommand("kvbench", """
        Measures one load on one target and prints one line of JSON.

        kvbench --target session|unary|etcd|dotnext --endpoints 127.0.0.1:7101,127.0.0.1:7102 [options]

          --op txn64             (etcd only) transactions of 64 puts, counted as puts
          --op transfer          transactions that compare and write two keys, which only their caller uses
          --op hotpair           (KvStore only) all callers transfer between the same two keys with RunAsync and
                                 ShareCommit. There is no warm-up, and the measurement lasts until the last call has
                                 returned.
          --op hotadd            the same with blind increments (AddAsync)

        kvbench suite --help     starts clusters and compares them (tools/bench)
        kvbench watch --help     measures watches
        kvbench leases --help    measures what the end of many leases at once does to writes
        kvbench connect --help   measures many clients that connect at once
        kvbench train --help     runs the loads for the native compiler's profile

        Exit codes: 0 measured, 1 failed or more than 1 % errors, 2 wrong usage.
        """);

    private static readonly Option<int>
        CallersOption = Line.Number("--callers", 64, 1, 100_000, "Concurrent calls"),
        KeysOption = Line.Number("--keys", 10000, 1, 100_000_000, "Distinct keys"),
        HotRangesOption = Line.Number("--hot-ranges", 2, 1, 2, "The ranges that hold the two hot keys"),
        KeyBytesOption = Line.Number("--key-bytes", 16, 12, 4096, "The size of a key"),
        ValueBytesOption = Line.Number("--value-bytes", 100, 0, 1 << 20, "The size of a value");

    private static readonly Option<double>
        SecondsOption = Line.Number("--seconds", 5, 0.1, 3600, "The measured time"),
        WarmUpSecondsOption = Line.Number<double>("--warm-up-seconds", 2, 0, 3600, "The time before it");

    private static readonly Option<TargetKind?> TargetOption =
        Line.Choice<TargetKind?>("--target", null, [.. Enum.GetValues<TargetKind>()], "The system and its API");

    private static readonly Option<LoadKind> LoadOption =
        Line.Choice("--op", LoadKind.Put, Enum.GetValues<LoadKind>(), "put, get, or one of the loads above");

    private static readonly Option<string?>
        FillOption = Line.Choice<string?>("--fill", "yes", ["yes", "no"], "Whether all keys are written before gets"),
        ServersOption = Line.Text("--server-pids", "The processes whose CPU time is reported, separated by commas");

    public required TargetKind Target { get; init; }

    public required ClusterAccess Cluster { get; init; }

    public LoadKind Load { get; init; }

    public int Callers { get; init; }

    public int Keys { get; init; }

    /// <summary>The number of ranges (1 or 2) that hold the two keys for which the hot-key loads contend.</summary>
    public int HotRanges { get; init; }

    public bool UsesHotKeys => Load is LoadKind.HotPair or LoadKind.HotAdd;

    /// <summary>Whether all keys are written before gets are measured.</summary>
    public bool Fills { get; init; }

    public int KeyBytes { get; init; }

    public int ValueBytes { get; init; }

    public double Seconds { get; init; }

    public double WarmUpSeconds { get; init; }

    /// <summary>The processes whose CPU time is reported.</summary>
    public Process[] Servers { get; init; } = [];

    /// <exception cref="UsageException">An argument is unknown, missing or out of its limits.</exception>
    public static BenchOptions Parse(string[] args)
    {
        var parsed = Line.ParseOrThrow(args);
        var options = new BenchOptions
        {
            Target = parsed.GetValue(TargetOption)
                ?? throw new UsageException("--target is missing; see kvbench --help"),
            Cluster = new ClusterAccess(parsed),
            Load = parsed.GetValue(LoadOption),
            Callers = parsed.GetValue(CallersOption),
            Keys = parsed.GetValue(KeysOption),
            HotRanges = parsed.GetValue(HotRangesOption),
            Fills = parsed.GetValue(FillOption) == "yes",
            KeyBytes = parsed.GetValue(KeyBytesOption),
            ValueBytes = parsed.GetValue(ValueBytesOption),
            Seconds = parsed.GetValue(SecondsOption),
            WarmUpSeconds = parsed.GetValue(WarmUpSecondsOption),
            Servers = [.. parsed.GetValue(ServersOption)?.Split(',').Select(ProcessOf) ?? []],
        };
        if ((long)options.Keys * options.KeyBytes > Array.MaxLength)
            throw new UsageException(
                $"--keys {options.Keys} of --key-bytes {options.KeyBytes} are more than {Array.MaxLength} bytes");
        if (options.Load == LoadKind.Transfer && options.Keys < options.Callers * TransferAccounts.KeysPerCaller)
            throw new UsageException(
                $"--op transfer needs {TransferAccounts.KeysPerCaller} keys per caller; raise --keys");
        if (options is { UsesHotKeys: true, Target: TargetKind.Etcd or TargetKind.DotNext })
            throw new UsageException("--op hotpair and --op hotadd need --target session or unary");
        return options.Load == LoadKind.Txn64 && options.Target != TargetKind.Etcd
            ? throw new UsageException("--op txn64 is for --target etcd only") : options;
    }

    private static Process ProcessOf(string id) =>
        int.TryParse(id, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
        && Directory.Exists($"/proc/{number}") ? Process.GetProcessById(number)
            : throw new UsageException($"--server-pids contains '{id}'; expected the ids of running processes");
}
