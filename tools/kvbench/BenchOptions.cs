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
    public const string Usage = """
        Measures one load on one target and prints one line of JSON.

        kvbench --target session|unary|etcd|dotnext --endpoints 127.0.0.1:7101,127.0.0.1:7102 [options]

          --op put|get|txn64     txn64 (etcd only): transactions of 64 puts, counted as puts (default put)
          --op transfer          transactions that compare and write two keys, which only their caller uses
          --op hotpair           (KvStore only) all callers transfer between the same two keys with RunAsync and
                                 ShareCommit. There is no warm-up, and the measurement lasts until the last call has
                                 returned.
          --op hotadd            the same with blind increments (AddAsync)
          --hot-ranges 1|2       the number of ranges in which those two keys lie (default 2)
          --callers N            calls at once (default 64)
          --keys N               different keys (default 10000)
          --fill yes|no          write them all before gets (default yes)
          --key-bytes N          (default 16)
          --value-bytes N        (default 100)
          --seconds N            measured time (default 5)
          --warm-up-seconds N    before it (default 2)
          --server-pids N,N      also reports the CPU time per operation of these processes

        kvbench suite --help     starts clusters and compares them (tools/bench)
        kvbench watch --help     measures watches
        kvbench leases --help    measures what the end of many leases at once does to writes
        kvbench connect --help   measures many clients that connect at once
        kvbench train --help     runs the loads for the native compiler's profile

        Exit codes: 0 measured, 1 failed or more than 1 % errors, 2 wrong usage.
        """;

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
        var arguments = new Arguments(args, null, []);
        var options = new BenchOptions
        {
            Target = Arguments.Named<TargetKind>("target",
                arguments.Text("target") ?? throw new UsageException("--target is missing; see kvbench --help")),
            Cluster = new ClusterAccess(arguments),
            Load = Arguments.Named<LoadKind>("op", arguments.Text("op") ?? "put"),
            Callers = arguments.Integer("callers", 64, 1, 100_000),
            Keys = arguments.Integer("keys", 10000, 1, 100_000_000),
            HotRanges = arguments.Integer("hot-ranges", 2, 1, 2),
            Fills = (arguments.Text("fill") ?? "yes") switch { "yes" => true, "no" => false,
                var other => throw new UsageException($"--fill is '{other}'; expected yes or no") },
            KeyBytes = arguments.Integer("key-bytes", 16, 12, 4096),
            ValueBytes = arguments.Integer("value-bytes", 100, 0, 1 << 20),
            Seconds = arguments.Real("seconds", 5, 0.1, 3600),
            WarmUpSeconds = arguments.Real("warm-up-seconds", 2, 0, 3600),
            Servers = [.. arguments.Text("server-pids")?.Split(',').Select(ProcessOf) ?? []],
        };
        arguments.RejectUnread("kvbench --help");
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
