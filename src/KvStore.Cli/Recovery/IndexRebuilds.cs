using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Client.Repair;
using KvStore.Client.Standby;
using KvStore.Shared.Indexes;
using KvStore.Shared.Text;

namespace KvStore.Cli.Recovery;

/// <summary>Waits for the index builds that a recovery or an accepted loss has restarted.</summary>
internal static class IndexRebuilds
{
    private static readonly TimeSpan SurveyInterval = TimeSpan.FromSeconds(5);

    public static Task AwaitAsync(KvClient client, TextWriter progress, CancellationToken cancellationToken) =>
        AwaitAsync(client, static (_, _) => true, progress, cancellationToken);

    /// <summary>Waits for the indexes of which a record or an entry was lost.</summary>
    /// <exception cref="CommandException">More keys are lost, which a build may be unable to pass.</exception>
    public static async Task AwaitAsync(KvClient client, IReadOnlyList<KvLostKey> accepted, TextWriter progress,
        CancellationToken cancellationToken)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var builds = AwaitAsync(client, IsAffected, progress, stop.Token);
        try
        {
            while (await Task.WhenAny(builds, Ambient.Delay(SurveyInterval, stop.Token)) != builds)
                if ((await LostKeySurvey.TakeAsync(client, limitPerGroup: 1, cancellationToken)).Keys.Any())
                    throw new CommandException(ExitCode.Error,
                        "more keys are lost, so the indexes may not be rebuilt; run `kvctl replica verify`, and repeat "
                        + "this command");
            await builds;
        }
        finally
        {
            await stop.CancelAsync();
        }

        bool IsAffected(string keyspace, KvIndexDefinition index) => accepted.Any(lost => lost.Keyspace == keyspace
            ? lost.Key.Memory.Span.StartsWith(index.Prefix.Memory.Span)
            : lost.Keyspace.StartsWith($"{keyspace}:{index.Name}:", StringComparison.Ordinal));
    }

    private static async Task AwaitAsync(KvClient client, Func<string, KvIndexDefinition, bool> isAwaited,
        TextWriter progress, CancellationToken cancellationToken)
    {
        var map = await client.Cluster.MapAsync(cancellationToken);
        // The builds of a closed cluster may have to wait for its follower, or until it is opened.
        if (map.Role is { Kind: not KvClusterRoleKind.Primary }) return;
        var wait = new IndexBuildWait(client, Ambient.Time, Report, Report);
        foreach (var keyspace in map.Keyspaces)
            foreach (var index in keyspace.Indexes.Where(index => isAwaited(keyspace.Name, index)))
                await wait.RunAsync(keyspace.Name, index, cancellationToken);

        void Report(string line) => progress.WriteLine($"kvctl: {ControlCharacters.Escape(line)}");
    }
}
