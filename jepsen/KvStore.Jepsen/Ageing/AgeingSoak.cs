using System.CommandLine;
using System.Diagnostics;
using KvStore.Client;
using KvStore.Jepsen.Processes;
using KvStore.Jepsen.Workloads.Standby;

namespace KvStore.Jepsen.Ageing;

/// <summary>Repeats <see cref="Churn"/> beside a backup and a standby, and fails if a resource keeps growing.</summary>
internal static class AgeingSoak
{
    public const string Usage = "soak ageing [--time 1h] [--only MEASURE,…] [--plant NAME]";
    public const string GrowthVerdict = "Growing";
    private const int RoundsMin = 8;

    /// <summary>Long enough for the sessions, leases and history of a round to expire.</summary>
    private static readonly TimeSpan Settling = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan RoundTimeMax = TimeSpan.FromMinutes(5), StandbyLagMax = TimeSpan.FromMinutes(2);

    private static readonly ToolCommand Line = new("ageing");
    private static readonly Option<TimeSpan>
        TimeOption = Line.Duration("--time", TimeSpan.FromHours(1), TimeSpan.FromMinutes(1), TimeSpan.FromDays(30));
    private static readonly Option<string?>
        OnlyOption = Line.Text("--only"),
        PlantOption = Line.Text("--plant"),
        ServerOption = Line.Text("--server"),
        DirectoryOption = Line.Text("--directory");

    // The suite passes --seed to every command, but this command makes no random choices.
    static AgeingSoak() => Line.Text("--seed");

    public static async Task<int> RunAsync(string[] rest, TextWriter output, CancellationToken cancellationToken)
    {
        var parsed = Line.ParseOrThrow(rest);
        var time = parsed.GetValue(TimeOption);
        var series = (parsed.GetValue(OnlyOption)?.Split(',').Distinct().Select(Named) ?? Measure.All)
            .ToDictionary(measure => measure, _ => new List<double>());
        var options = new ClusterOptions
        {
            Server = parsed.Server(ServerOption), Environment = Settings(parsed.GetValue(PlantOption)),
            Directory = Path.GetFullPath(
                parsed.GetValue(DirectoryOption) ?? Directory.CreateTempSubdirectory("kvstore-ageing-").FullName),
        };
        output.WriteLine($"Three nodes and a standby with 512 MiB each, in {options.Directory}");
        output.WriteLine(Row(measure => measure.Name));
        output.WriteLine(Row(measure => measure.Unit));
        await RunRoundsAsync(options, time, sample =>
        {
            foreach (var (measure, values) in series) values.Add(measure.Read(sample));
            output.WriteLine(Row(measure => $"{series[measure][^1]:0}"));
        }, cancellationToken);

        var growth = series.Select(each => each.Key.FindGrowth(each.Value)).OfType<string>().ToList();
        growth.ForEach(output.WriteLine);
        output.WriteLine(growth.Count > 0 ? GrowthVerdict
            : $"No measure rose in the second half of {series.Values.First().Count} rounds.");
        if (growth.Count > 0) return 1;
        if (parsed.GetValue(DirectoryOption) is null) Directory.Delete(options.Directory, recursive: true);
        return 0;

        string Row(Func<Measure, string> cell) => string.Concat(series.Keys.Select(each => $"{cell(each),12}"));
    }

    private static async Task RunRoundsAsync(ClusterOptions options, TimeSpan time, Action<IdleSample> record,
        CancellationToken cancellationToken)
    {
        await using var primary = await ProcessCluster.StartAsync(options, cancellationToken);
        await using var standby = await ProcessCluster.StartAsync(
            options with { Nodes = 1, Directory = PathOf("standby") }, cancellationToken);
        await using var admin = Churn.Connect(primary.Endpoints);
        await using var standbyClient = KvClient.Create(standby.Endpoints);
        await Churn.PrepareAsync(admin);
        var backups = Directory.CreateDirectory(PathOf("backups")).FullName;
        await using var backup = new SupervisedCommand(PathOf("backup.log"), () =>
        [
            "backup", "run", backups, "--every", "1s", "--full-every", "1m", "--keep-for", "3m",
            "--endpoints", string.Join(',', primary.Endpoints),
        ]);
        await using var follower = new SupervisedCommand(PathOf("follower.log"),
            () => ["standby", "run", backups, "--endpoints", standby.Endpoints[0]]);

        var (began, applied) = (Stopwatch.GetTimestamp(), DateTimeOffset.UtcNow);
        for (var round = 0; round < RoundsMin || Stopwatch.GetElapsedTime(began) < time; round++)
        {
            await new Churn(admin, primary.Endpoints, round, cancellationToken).RunAsync()
                .WaitAsync(RoundTimeMax, cancellationToken);
            await await Task.WhenAny(backup.Running, follower.Running, Task.Delay(Settling, cancellationToken));
            await Task.WhenAll(primary.WaitReadyAsync(cancellationToken), standby.WaitReadyAsync(cancellationToken));
            record(await IdleSample.TakeAsync([primary, standby], backups, cancellationToken));
            applied = (await standbyClient.Cluster.Standby.GetRoleAsync(cancellationToken)).AppliedUntil ?? applied;
            if (DateTimeOffset.UtcNow - applied > StandbyLagMax)
                throw new InvalidOperationException($"the standby has stopped at {applied:u}; see follower.log");
        }

        string PathOf(string name) => Path.Combine(options.Directory, name);
    }

    private static Measure Named(string name) => Measure.All.FirstOrDefault(measure => measure.Name == name)
        ?? throw new UsageException(
            $"--only {name}: expected one of {string.Join(", ", Measure.All.Select(measure => measure.Name))}");

    /// <summary>Retention periods and caches are small, so that they fill up in the first half of the run.</summary>
    private static Dictionary<string, string> Settings(string? plant)
    {
        var settings = new Dictionary<string, string>
        {
            ["KVSTORE_MemoryMebibytesMax"] = "512", ["KVSTORE_RecordMemoryMebibytes"] = "16",
            ["KVSTORE_RecordCacheMebibytes"] = "4", ["KVSTORE_CheckpointLogMebibytes"] = "1",
            ["KVSTORE_WalTargetMebibytes"] = "128", ["KVSTORE_HistorySecondsKept"] = "10",
            ["KVSTORE_SessionTimeToLiveSeconds"] = "10", ["KVSTORE_CompressionDelaySeconds"] = "10",
        };
        if (plant is not null) settings["KVSTORE_PLANT"] = plant;
        return settings;
    }
}
