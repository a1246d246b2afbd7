using KvStore.Bench.Data;

namespace KvStore.Bench.Suite.Comparisons;

/// <summary>Measures the sustained rates and latencies of KvStore and other databases, one after another.</summary>
internal sealed class CompareBench(Workspace workspace) : IAsyncDisposable
{
    public const string Guarantees = """
        * KvStore (HTTP API) and etcd (gRPC): a put is synced on two of three nodes, and gets are linearizable. Calls go
          to all nodes. Failover is automatic and loses no acknowledged write.
        * PostgreSQL with quorum commit: a put is synced on the primary and one of two standbys. Calls go to the
          primary, because a standby's reads can be stale. Failover needs a tool that promotes the newest standby.
        * Valkey with appendfsync always and WAITAOF 1 1: a put is synced on the primary and one of two replicas. Calls
          go to the primary, and a get can see a write before a replica has it. There is no consensus, so a failover can
          lose acknowledged writes.
        """;

    private readonly SuiteOptions _options = workspace.Options;

    /// <summary>The keys start in one range, like those of a new keyspace.</summary>
    private readonly ComparedStores _stores = new(workspace, RecordSet.OneRange);

    public Task<List<TargetResult>> MeasureGetsAsync() => MeasureAsync("gets", _stores.Gets,
        ("KvStore, .NET SDK with one shared client",
            async () => await _stores.SdkAsync(await _stores.UnconfiguredAsync(), clients: 1)));

    /// <summary>The SDK's puts are left to <see cref="SustainedPutBench"/>.</summary>
    public Task<List<TargetResult>> MeasurePutsAsync() => MeasureAsync("puts", _stores.Puts);

    public ValueTask DisposeAsync() => _stores.DisposeAsync();

    /// <summary>If one system fails, the failure is reported and the remaining systems are still measured.</summary>
    private async Task<List<TargetResult>> MeasureAsync(string calls, Func<ComparedStore, MeasuredLoad> loadOn,
        params (string? Name, Func<Task<ComparedStore>> Start)[] further)
    {
        (string? Name, Func<Task<ComparedStore>> Start)[] systems =
        [
            .. further, ("KvStore, HTTP API", _stores.UnconfiguredAsync), (_options.Etcd.Version, _stores.EtcdAsync),
            (_options.Postgres.Version, _stores.PostgresAsync), (_options.Valkey.Version, _stores.ValkeyAsync),
        ];
        List<TargetResult> results = [];
        foreach (var callers in _options.Callers)
        foreach (var (system, start) in systems.Where(system => system.Name is not null))
        {
            var name = $"{calls}, {(callers == 1 ? "one caller" : $"{callers} callers")}: {system}";
            try
            {
                var load = loadOn(await start());
                await MeasuredLoad.MeasureInTurnAsync(workspace, callers, load);
                results.Add(TargetResult.WithoutTarget(name,
                    $"{load.Throughput}, p99 {load.Median(round => round.P99):N2} ms"));
            }
            catch (Exception e) when (!workspace.Interrupted.IsCancellationRequested)
            {
                results.Add(TargetResult.Failed(name, e));
            }
            Console.Error.WriteLine($"  {name}: {results[^1].Fault ?? results[^1].Measured}");
        }
        return results;
    }
}
