using System.Globalization;
using System.Text;
using KvStore.Client;
using KvStore.Shared.Text;

namespace KvStore.Cli.Recovery;

/// <summary>
/// Recovers from a permanent loss of quorum, so that the surviving nodes continue without the lost nodes.
/// </summary>
internal static class ClusterRecovery
{
    private const ulong MetaGroup = 0;
    private static readonly TimeSpan TimeLimit = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan ElectionTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    internal sealed record Options(IReadOnlyCollection<ulong> Lost, IReadOnlyCollection<string> Abandoned, bool Yes);

    internal static async Task<ExitCode> RunAsync(Options options, CommandContext context,
        CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        if (options is { Lost.Count: 0, Abandoned.Count: 0 } && !(await client.Cluster.MapAsync(cancellationToken))
            .Groups.Any(group => group.Replicas.All(replica => replica.IsLost || replica.Kind != KvReplicaKind.Voter)))
            throw new CommandException(ExitCode.Usage,
                "--lost is required, because no group has lost all its voters to replaced nodes");
        var askedAt = Ambient.Time.GetUtcNow();
        var (map, survivors, held) =
            await Survivors.AskAsync(client, options.Lost, cancellationToken);
        var plan = RecoveryPlan.Of(map, options.Lost, survivors, options.Abandoned);
        // Fail before changing anything if the plan can recover no group, or cannot recover the meta group. The meta
        // group must record the recovery before a survivor can take over any other group.
        if (plan.Obstacle is not null
            && (!plan.TakeOvers.Any() || plan.Steps.Any(step => step is { Group: MetaGroup, IsStuck: true })))
            throw new CommandException(ExitCode.Error, $"{plan.Obstacle}. Nothing has changed");
        var error = context.Console.Error;
        if (!plan.TakeOvers.Any() && !AreGivenUp(map, options.Lost))
            throw new CommandException(ExitCode.Error,
                "every group has a quorum, so no recovery is needed; use kvctl node replace or kvctl node drain, which "
                + "lose no data. Nothing has changed");
        context.Print(plan.Describe(askedAt));
        context.Console.ReportsProgress = true;
        var reconciliation = new ReconciliationWait(options.Lost, Ambient.Time);
        if (!plan.TakeOvers.Any())
        {
            Ambient.Sometimes("a repeated recovery has no group left to take over");
            await reconciliation.RunAsync(client, error, cancellationToken);
            error.WriteLine(options.Lost.Count == 0 ? "kvctl: the cluster has already been recovered"
                : "kvctl: the cluster has already been recovered without these nodes");
            await IndexRebuilds.AwaitAsync(client, error, cancellationToken);
            return ExitCode.Ok;
        }
        error.WriteLine("kvctl: acknowledged writes that reached only the lost nodes will be lost. The survivors "
            + "cannot count them: the actual loss can be larger than the estimates");
        var losses = new RangeLosses(map, plan, held).Describe(key => Show(key, context.Keys));
        foreach (var loss in losses) error.WriteLine($"kvctl: {loss}");
        var emptied = map.Ranges
            .Where(range => plan.TakeOvers.Any(step => step.Group == range.Group && step.Replica is null));
        foreach (var name in options.Abandoned.Except(emptied.Select(range => range.Keyspace)))
            error.WriteLine($"kvctl: no lost group has keys of '{name}', so --abandon does not affect it");
        if (!options.Yes && !await context.Console.ConfirmsAsync("Continue without the lost nodes?", cancellationToken))
        {
            error.WriteLine("kvctl: nothing has changed; pass --yes to recover without confirmation");
            return ExitCode.Ok;
        }
        foreach (var step in plan.TakeOvers)
        {
            var address = map.Nodes.Single(node => node.Id == step.Node).ClientAddress;
            // Wait until the replica reports no leader. Until its election timeout expires, it still follows a lost
            // leader, or still acts as the leader without a quorum.
            if (step.Replica is not null)
                await UntilAsync(client, address, step.Group, replica => replica.Leader == 0, TimeLimit,
                    cancellationToken);
            await TakeOverAsync(client, address, step.Group, options, error, cancellationToken);
            error.WriteLine(string.Create(CultureInfo.InvariantCulture, $"kvctl: group {step.Group} has a leader"));
        }
        if (plan.Obstacle is { } obstacle)
            throw new CommandException(ExitCode.Error,
                $"{obstacle}. The recovered groups grant no locks until every group has a quorum");
        await reconciliation.RunAsync(client, error, cancellationToken);
        foreach (var step in plan.TakeOvers)
            error.WriteLine(string.Create(CultureInfo.InvariantCulture,
                $"kvctl: group {step.Group} is available again"));
        await IndexRebuilds.AwaitAsync(client, error, cancellationToken);
        return ExitCode.Ok;
    }

    private static string Show(KvBytes key, KeyEncoding encoding) =>
        ControlCharacters.Escape(Encoding.UTF8.GetString(encoding.Write(key).Span));

    /// <summary>Whether an earlier run of this command has recorded all of these nodes as lost.</summary>
    private static bool AreGivenUp(KvClusterMap map, IReadOnlyCollection<ulong> lost) =>
        map.Recoveries.Count > 0
        && map.Nodes.Where(node => lost.Contains(node.Id)).All(node => node.State == KvNodeState.Lost);

    private static async Task TakeOverAsync(KvClient client, string address, ulong group, Options options,
        TextWriter progress, CancellationToken cancellationToken)
    {
        var (lost, abandoned, _) = options;
        try
        {
            await RequestAsync();
        }
        catch (KvPreconditionFailedException)
        {
            if (await WasTakenOverAsync()) return;
            throw;
        }
        if (!await UntilAsync(client, address, group, IsLedBySurvivor, ElectionTimeout, cancellationToken))
            throw new CommandException(ExitCode.Unavailable, $"group {group} was taken over, but its remaining "
                + "replicas have not elected a leader. Check with `kvctl cluster status` that their nodes run and "
                + "reach each other, then repeat this command");

        bool IsLedBySurvivor(KvReplicaStatus replica) => replica.Leader != 0 && !lost.Contains(replica.Leader);

        // An interrupted run may have taken the group over. The cluster map shows that only after a leader has stayed
        // in office long enough to commit the recovery.
        async Task<bool> WasTakenOverAsync()
        {
            var began = Ambient.Time.GetTimestamp();
            var ledSince = began;
            while (Ambient.Time.GetElapsedTime(began) < ElectionTimeout
                && Ambient.Time.GetElapsedTime(ledSince) < TimeLimit)
            {
                var status = await client.Cluster.StatusAsync(address, cancellationToken);
                if (!status.Replicas.Any(replica => replica.Group == group && IsLedBySurvivor(replica)))
                    ledSince = Ambient.Time.GetTimestamp();
                else if (AreGivenUp(await client.Cluster.MapAsync(cancellationToken), lost)) return true;
                await Ambient.Delay(Pause, cancellationToken);
            }
            return false;
        }

        // Requests the takeover, and retries if the node rejects it. The node rejects it while its meta group replica
        // is catching up or has no leader, and while it is creating an empty replica.
        async Task RequestAsync()
        {
            var began = Ambient.Time.GetTimestamp();
            while (true)
            {
                try
                {
                    await client.Cluster.TakeOverAbandoningAsync(address, group, lost, abandoned, cancellationToken);
                    return;
                }
                catch (KvUnavailableException e) when (Ambient.Time.GetElapsedTime(began) < ElectionTimeout)
                {
                    // If the group has a leader now, the takeover succeeded and a later step has failed.
                    if (await UntilAsync(client, address, group, IsLedBySurvivor, RetryPause, cancellationToken))
                        throw;
                    progress.WriteLine($"kvctl: retrying: {e.Message}");
                }
            }
        }
    }

    /// <returns>False if the condition did not hold in time.</returns>
    private static async Task<bool> UntilAsync(KvClient client, string address, ulong group,
        Func<KvReplicaStatus, bool> condition, TimeSpan timeLimit, CancellationToken cancellationToken)
    {
        var began = Ambient.Time.GetTimestamp();
        while (Ambient.Time.GetElapsedTime(began) < timeLimit)
        {
            var status = await client.Cluster.StatusAsync(address, cancellationToken);
            if (status.Replicas.Any(replica => replica.Group == group && condition(replica))) return true;
            await Ambient.Delay(Pause, cancellationToken);
        }
        return false;
    }
}
