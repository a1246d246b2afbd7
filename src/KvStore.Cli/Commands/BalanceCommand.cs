using System.CommandLine;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli.Commands;

internal static class BalanceCommand
{
    private const string Does = """
        Shows what automatic balancing is doing and why, or enables, pauses or resumes it.
        While balancing is on, the cluster adds groups as nodes join, and splits, moves and merges ranges to even
        out data and load. It is on in new clusters, and off in upgraded ones until it is enabled.
        """;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);

    public static Command Build(CommandBuilder builder)
    {
        var enable = new Option<bool>("--enable") { Description = "Turn balancing on, also in an upgraded cluster" };
        var pause = new Option<bool>("--pause")
        {
            Description = "Begin no further splits, moves or merges. Running ones finish, and repairs continue",
        };
        var resume = new Option<bool>("--resume") { Description = "Continue after --pause" };
        var wait = new Option<bool>("--wait")
        {
            Description = "Wait until the cluster is balanced. Exits with code 1 if balancing is stuck or not on",
        };
        var command = CommandBuilder.New("balance", Does, "kvctl cluster balance");
        foreach (var option in new[] { enable, pause, resume, wait }) command.Add(option);
        return builder.Runs(command, async (parsed, context, token) =>
        {
            if (new[] { enable, pause, resume }.Count(parsed.GetValue) > 1)
                throw new CommandException(ExitCode.Usage, "give only one of --enable, --pause and --resume");
            if (parsed.GetValue(pause) && parsed.GetValue(wait))
                throw new CommandException(ExitCode.Usage, "--wait cannot be combined with --pause");
            await using var client = await context.ConnectAsync(token);
            var cluster = client.Cluster;
            if (parsed.GetValue(enable)) await cluster.EnableBalancingAsync(token);
            if (parsed.GetValue(pause)) await cluster.PauseBalancingAsync(token);
            if (parsed.GetValue(resume)) await cluster.ResumeBalancingAsync(token);
            var balance = await (parsed.GetValue(wait)
                ? WaitAsync(cluster, context.Console.Error, token)
                : cluster.GetBalanceAsync(token));
            foreach (var result in BalanceTables.Of(balance, context.Format)) context.Print(result);
            if (!parsed.GetValue(wait) || balance is { Mode: KvBalancingMode.On, State: KvBalanceState.Balanced })
                return ExitCode.Ok;
            throw new CommandException(ExitCode.Error, balance.Mode switch
            {
                KvBalancingMode.On => $"the cluster cannot be balanced: {balance.Summary}",
                KvBalancingMode.Paused => "balancing is paused; run kvctl cluster balance --resume --wait",
                _ => "balancing is off; run kvctl cluster balance --enable --wait",
            });
        });
    }

    /// <summary>
    /// Waits for the balancing to finish. It reports each change of state and each new range split, move or merge, but
    /// not every step of a countdown.
    /// </summary>
    private static async Task<KvBalance> WaitAsync(IKvCluster cluster, TextWriter progress,
        CancellationToken cancellationToken)
    {
        (KvBalanceState, ulong)? reported = null;
        while (true)
        {
            var balance = await cluster.GetBalanceAsync(cancellationToken);
            if (balance.Mode != KvBalancingMode.On || balance.State is KvBalanceState.Balanced or KvBalanceState.Stuck)
                return balance;
            var stage = (balance.State, balance.Recent.Count > 0 ? balance.Recent[^1].Id : 0);
            if (stage != reported) progress.WriteLine($"kvctl: {BalanceTables.Name(balance.State)}: {balance.Summary}");
            reported = stage;
            await Ambient.Delay(PollInterval, cancellationToken);
        }
    }
}
