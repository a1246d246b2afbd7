using System.Globalization;
using KvStore.Bench.Suite.EtcdApi;
using KvStore.Bench.Suite.Scale;

namespace KvStore.Bench.Suite;

/// <summary>The options of <c>tools/bench</c>.</summary>
internal sealed record SuiteOptions(SuiteKind Kind, int Rounds, double Seconds, int[] Callers, int Keys, int Clients,
    LeaderPlacement Leaders, bool WithEtcd, bool WithDotNext, string? OtherCheckout)
{
    public const string Usage = $"""
        Starts new three-node clusters on this machine, measures them in turn, and prints a table.

        tools/bench [--ours-only] [--peer dotnext]   compares throughput and latency with etcd, transactions included
        tools/bench --transactions [--against DIR]   measures only transactions across ranges, in under two minutes
        tools/bench --against DIR                    compares CPU time per operation with another checkout
        tools/bench --secure [--clients 1000]        compares a cluster with TLS and users with a plain one
        tools/bench --restart                        measures a node's restart time and memory use
        tools/bench --scale                          measures moves, growth and balancing, in about 20 minutes
        tools/bench --api etcd [--ours-only]         compares the etcd API with etcd under Kubernetes' load
        tools/bench --api etcd --compaction          measures the pauses of one large node during a compaction

          --rounds N                  rounds, of which the median is printed (default 5, or 3 with --secure and
                                      --transactions, or 2 with --transactions --against)
          --seconds N                 duration of one measurement (default 3, or 2 with --transactions)
          --callers "1 64 256"        concurrent calls (default "64 256" with --secure, "128" with --against)
          --keys N                    distinct keys (default 10000, or 1000000 with --restart)
          --leaders one|two|spread    how many nodes lead groups (default one, as after the first start)
          --ours-only                 does not start etcd
          --peer dotnext              also measures three nodes built on DotNext.Net.Cluster. They acknowledge a put
                                      before followers have synced it, whereas etcd and KvStore sync first.
          --clients N                 clients that connect at once (default 1000)

        {ScaleOptions.Usage}

        {EtcdApiOptions.Usage}
        """;

    private static readonly string[] Switches =
        ["--secure", "--restart", "--transactions", "--scale", "--compaction", "--ours-only"];

    /// <summary>Null unless the kind is <see cref="SuiteKind.Scale"/>.</summary>
    public ScaleOptions? Scale { get; init; }

    /// <summary>Null without <c>--api etcd</c>.</summary>
    public EtcdApiOptions? EtcdApi { get; init; }

    public double WarmUpSeconds => Kind is SuiteKind.Tls or SuiteKind.Transactions ? 1 : 3;

    /// <exception cref="UsageException">An argument is unknown, missing or out of range.</exception>
    public static SuiteOptions Parse(string[] args)
    {
        var arguments = new Arguments(
            [.. args.Where(argument => !Switches.Contains(argument))],
            "tools/bench --help");
        var other = arguments.Take("against");
        var kind = EtcdApiOptions.TakeKind(arguments, args) is { } etcdKind ? etcdKind
            : args.Contains("--secure") ? SuiteKind.Tls : args.Contains("--restart") ? SuiteKind.Restart
            : args.Contains("--transactions") ? SuiteKind.Transactions : args.Contains("--scale") ? SuiteKind.Scale
            : other is null ? SuiteKind.Etcd : SuiteKind.Checkout;
        var callers = arguments.Take("callers")
            ?? (kind is SuiteKind.Tls or SuiteKind.EtcdApi ? "64 256" : other is null ? "1 64 256" : "128");
        var rounds = kind switch
        {
            SuiteKind.Tls or SuiteKind.EtcdApi => 3, SuiteKind.Transactions => other is null ? 3 : 2, _ => 5,
        };
        var seconds = kind switch
        {
            SuiteKind.Transactions or SuiteKind.EtcdApi => 2, SuiteKind.EtcdCompaction => 30, _ => 3,
        };
        var keys = kind switch { SuiteKind.Restart => 1_000_000, SuiteKind.Scale => 2_000_000, _ => 10_000 };
        var peer = arguments.Take("peer");
        if (peer is not (null or "dotnext")) throw new UsageException($"--peer is '{peer}'; expected dotnext");
        var options = new SuiteOptions(kind,
            Rounds: (int)arguments.Take("rounds", rounds, 1, 1000),
            Seconds: arguments.Take("seconds", seconds, 0.1, 3600),
            Callers: [.. callers.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(CallerCount)],
            Keys: (int)arguments.Take("keys", keys, 1, 100_000_000),
            Clients: (int)arguments.Take("clients", 1000, 1, 20_000),
            Leaders: Arguments.Named<LeaderPlacement>("leaders", arguments.Take("leaders") ?? "one"),
            WithEtcd: !args.Contains("--ours-only"), WithDotNext: peer is not null,
            OtherCheckout: other is null ? null : Path.GetFullPath(other))
        {
            Scale = kind == SuiteKind.Scale ? ScaleOptions.Take(arguments) : null,
            EtcdApi = kind is SuiteKind.EtcdApi or SuiteKind.EtcdCompaction ? EtcdApiOptions.Take(arguments) : null,
        };
        arguments.End();
        return options;
    }

    private static int CallerCount(string text) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var count) && count > 0
            ? count : throw new UsageException($"--callers contains '{text}'; expected positive numbers");
}
