using KvStore.Jepsen.Ageing;
using KvStore.Jepsen.Limits;
using KvStore.Jepsen.Requests;
using KvStore.Jepsen.Scans;

namespace KvStore.Jepsen.Soak;

/// <summary>
/// The <c>soak</c> command for long-running tests. Without a subcommand, it runs every workload under every nemesis.
/// </summary>
internal static class SoakCommand
{
    public const string Usage =
        "soak [--time 60s] [--workload NAME,…] [--nemesis NAME,…] [--nodes 3|5] | soak kill|power [--rounds N] "
        + "[--nodes 3|5] [--writers N] [--all-every N] | " + LimitSoak.Usage + " | " + AgeingSoak.Usage + " | "
        + RequestSoak.Usage + " | " + ScanSoak.Usage;

    /// <returns>The exit code: 0 if no problem was found, otherwise 1.</returns>
    /// <exception cref="UsageException">An option is invalid.</exception>
    public static Task<int> RunAsync(string[] rest, TextWriter output, CancellationToken cancellationToken) =>
        rest switch
    {
        ["kill", .. var options] =>
            CrashSoak.RunAsync(CrashSoakOptions.Read(CrashKind.Kill, options), output, cancellationToken),
        ["power", .. var options] =>
            CrashSoak.RunAsync(CrashSoakOptions.Read(CrashKind.Power, options), output, cancellationToken),
        ["limits", .. var options] => LimitSoak.RunAsync(options, output, cancellationToken),
        ["ageing", .. var options] => AgeingSoak.RunAsync(options, output, cancellationToken),
        ["requests", .. var options] => RequestSoak.RunAsync(options, output, cancellationToken),
        ["scans", .. var options] => ScanSoak.RunAsync(options, output, cancellationToken),
        [Bystander.Command, .. var endpoints] => Bystander.RunAsync(endpoints, output),
        _ => MatrixSoak.RunAsync(rest, output, cancellationToken),
    };
}
