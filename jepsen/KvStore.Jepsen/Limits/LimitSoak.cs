using System.CommandLine;
using System.Diagnostics;
using KvStore.Jepsen.Limits.Fills;
using KvStore.Jepsen.Processes;

namespace KvStore.Jepsen.Limits;

/// <summary>
/// Tests all limits together in two rounds. The nodes have enough memory to reach every limit in one round, and too
/// little in the other.
/// </summary>
internal static class LimitSoak
{
    public const string Usage =
        "soak limits [--size full|small] [--memory enough|short] [--api all|NAME,…] [--only all|NAME,…] [--every N] "
        + "[--seed N]";

    private static readonly ToolCommand Line = new("limits");
    private static readonly Option<string?>
        SizeOption = Line.Choice<string?>("--size", "full", ["full", "small"]),
        MemoryOption = Line.Choice<string?>("--memory", null, ["enough", "short"]),
        ApiOption = Line.Text("--api"),
        OnlyOption = Line.Text("--only"),
        ServerOption = Line.Text("--server"),
        DirectoryOption = Line.Text("--directory");
    private static readonly Option<int?> EveryOption = Line.OptionalNumber("--every", 1, 100);
    private static readonly Option<int?> SeedOption = Line.OptionalNumber("--seed", 0, int.MaxValue);

    public static async Task<int> RunAsync(string[] rest, TextWriter output, CancellationToken cancellationToken)
    {
        var parsed = Line.ParseOrThrow(rest);
        var sizes = parsed.GetValue(SizeOption) == "small" ? LimitSizes.Small : LimitSizes.Full;
        LimitSizes[] rounds = parsed.GetValue(MemoryOption) switch
        {
            null => [sizes, sizes.WithShortMemory()],
            "enough" => [sizes],
            _ => [sizes.WithShortMemory()],
        };
        var apis = parsed.GetValue(ApiOption) is { } names and not "all" ? names.Split(',') : null;
        var (server, began, peaks) = (parsed.Server(ServerOption), Stopwatch.GetTimestamp(), new List<string>());
        var seed = parsed.GetValue(SeedOption) ?? (Environment.TickCount & int.MaxValue);
        var nodes = LimitNodes.Of(seed);
        output.WriteLine($"Seed {seed}: the calls go to node {nodes.Called}");
        foreach (var round in rounds)
        {
            var limits = Choose(parsed.GetValue(OnlyOption) ?? (round == LimitSizes.Full ? "all" : null), round);
            var every = parsed.GetValue(EveryOption) ?? limits.Count;
            var directory = parsed.GetValue(DirectoryOption) is { } parent
                ? Path.Combine(parent, $"{round.MemoryMebibytes}")
                : Directory.CreateTempSubdirectory("kvstore-limits-").FullName;
            output.WriteLine($"Three nodes with {round.MemoryMebibytes} MiB each, in {directory}");
            await using var cluster = await ProcessCluster.StartAsync(
                new() { Server = server, Directory = directory, Environment = round.ToEnvironment() },
                cancellationToken);
            await using var clients = new LimitClients(cluster, round, nodes, apis);
            var operations = new LimitOperations(cluster, clients.Sdk, (ulong)nodes.Copied, directory);
            var run = new LimitRound(cluster, clients, operations, output, cancellationToken);
            try
            {
                await run.RunAsync(limits, round.IsShortOfMemory ? limits.Count : every);
            }
            catch (Exception e) when (e is not OperationCanceledException)
            {
                output.WriteLine($" FAILED\n{e}\ndata and logs: {directory}");
                return 1;
            }
            peaks.Add($"{run.PeakMebibytes} of {round.MemoryMebibytes} MiB");
            await cluster.DisposeAsync();
            cluster.Wipe();
        }
        output.WriteLine($"All limits held in {Stopwatch.GetElapsedTime(began).TotalSeconds:0} s, and no node exited. "
            + $"Peak memory: {string.Join(", and ", peaks)}.");
        return 0;
    }

    /// <summary>
    /// Returns the limits to test. In the default order, a limit comes last if reaching it slows down every later
    /// operation or causes later lease grants to be refused. The first limits need nodes whose memory is still free.
    /// </summary>
    private static List<ILimit> Choose(string? names, LimitSizes sizes)
    {
        List<ILimit> all =
        [
            new BodyShapes(), new TransactionShapes(), new WatchStreams(), new KeyedPatches(), new UpdateSizes(),
            new HttpBatches(), new RecordSizes(), new TransactionSizes(), new RecipeSizes(), new EtcdResponseSizes(),
            new QueuedWrites(), new RunningCalls(), new SlowReaders(), new Watches(), new History(),
            new SnapshotHolds(), new SpreadPrefixes(), new IndexSizes(), new Keyspaces(), new Ranges(), new Sessions(),
            new IdempotencyKeys(), new Locks(), new Leases(),
        ];
        // By default, only a full-size round tests the limit on the number of ranges. Reaching that limit takes minutes
        // of splits, and no setting lowers it, so it is too slow for --size small. In the round with little memory, a
        // reseeded node has no room for that many ranges. A small run sends the expensive bodies only in that round,
        // where they are the greater danger.
        if (names is null)
            return all.FindAll(limit => limit is not Ranges
                && (sizes.IsShortOfMemory || limit is not (BodyShapes or TransactionShapes)));
        return names == "all" ? all : [.. names.Split(',').Select(name => all.Find(each => each.GetType().Name == name)
            ?? throw new UsageException(
                $"--only {name}: expected one of {string.Join(", ", all.Select(each => each.GetType().Name))}"))];
    }
}
