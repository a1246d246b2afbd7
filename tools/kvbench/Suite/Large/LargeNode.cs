using System.Buffers.Binary;
using System.Buffers.Text;
using System.Diagnostics;
using KvStore.Bench.Suite.Ycsb;
using KvStore.Client;

namespace KvStore.Bench.Suite.Large;

/// <summary>A cluster of one node that is filled with 16-byte keys. Each value starts with its key's number.</summary>
internal sealed class LargeNode(Workspace workspace, LocalCluster cluster, KvClient client, int valueBytes)
    : IAsyncDisposable
{
    private const int KeyBytes = 16, Writers = 2048, Readers = 256, KeysPerReport = 5_000_000;
    private const int KeysPerWarmUpSecond = 1_000_000;

    /// <summary>The disk space that a record needs beside its value, with room for its history and index.</summary>
    private const int OverheadBytes = 200;

    private static readonly TimeSpan StartTimeMax = TimeSpan.FromMinutes(30);

    public int Keys { get; private set; }

    public long ResidentBytes => cluster.Nodes().Single().WorkingSet64;

    /// <summary>The peak since the node's last start.</summary>
    public long PeakResidentBytes => cluster.Nodes().Single().PeakWorkingSet64;

    public static async Task<LargeNode> StartAsync(Workspace workspace, int valueBytes,
        Dictionary<string, object> settings)
    {
        var cluster = LocalCluster.StartSingle(workspace, workspace.Options.BasePort, settings);
        try
        {
            return new(workspace, cluster, await KvClient.ConnectAsync(cluster.Endpoints[0]), valueBytes);
        }
        catch
        {
            cluster.Dispose();
            throw;
        }
    }

    /// <summary>Adds keys with single puts until there are <paramref name="keys"/>.</summary>
    public async Task FillAsync(int keys)
    {
        var needed = (long)(keys - Keys) * (valueBytes + OverheadBytes);
        if (new DriveInfo(workspace.Checkout.Root).AvailableFreeSpace < needed)
            throw new BenchException($"The load needs {needed / 1e9:N0} GB of free disk space. Use --quick.");
        var options = new ParallelOptions
        {
            MaxDegreeOfParallelism = Writers, CancellationToken = workspace.Interrupted,
        };
        var template = new byte[valueBytes];
        Random.Shared.NextBytes(template);
        while (Keys < keys)
        {
            var (end, clock) = (Math.Min(keys, Keys + KeysPerReport), Stopwatch.StartNew());
            await Parallel.ForAsync(Keys, end, options, async (number, token) =>
            {
                byte[] value = [.. template];
                BinaryPrimitives.WriteInt32LittleEndian(value, number);
                await client.PutAsync(KeyOf(number), value, null, token);
            });
            Console.Error.WriteLine($"  {end:N0} keys, {(end - Keys) / clock.Elapsed.TotalSeconds:N0} puts per second, "
                + $"{ResidentBytes >> 20:N0} MiB resident");
            Keys = end;
        }
    }

    /// <summary>Returns the median rate of gets with a scrambled Zipfian distribution, after a warm-up.</summary>
    public async Task<double> MeasureGetsAsync()
    {
        new Measurements(workspace).AwaitQuietDisk();
        // Records are written past the page cache, so the first gets after a load are limited by the disk.
        for (var clock = Stopwatch.StartNew(); clock.Elapsed.TotalSeconds * KeysPerWarmUpSecond < Keys;)
            Console.Error.WriteLine($"  warming up at {await MeasureGetsOnceAsync():N0} gets per second");
        List<double> rates = [];
        while (rates.Count < workspace.Options.Rounds) rates.Add(await MeasureGetsOnceAsync());
        return BenchTable.Median(rates);
    }

    public async Task<double> MeasureGetsOnceAsync()
    {
        var result = await LoadDriver.RunClosedAsync(() => GetAsync((int)Zipfian.Scrambled(Keys)), Readers,
            Task.Delay(TimeSpan.FromSeconds(workspace.Options.Seconds), workspace.Interrupted));
        return result.Fault is { } fault ? throw new BenchException(fault) : result.PerSecond;
    }

    /// <summary>Kills the node, empties the page cache of its files, and times the start until it is ready.</summary>
    public async Task<TimeSpan> RestartAsync()
    {
        cluster.Local("kill", 1);
        PageCache.Evict(cluster.DataDirectory);
        var clock = Stopwatch.StartNew();
        while (!TryStart(clock)) workspace.Interrupted.ThrowIfCancellationRequested();
        var time = clock.Elapsed;
        Console.Error.WriteLine($"  restarted with {Keys:N0} keys in {time.TotalSeconds:N1} s");
        await GetAsync(0);
        await GetAsync(Keys - 1);
        return time;
    }

    public async ValueTask DisposeAsync()
    {
        await client.DisposeAsync();
        cluster.Dispose();
    }

    /// <summary><c>kvctl local up</c> waits for 30 s, and continues to wait for the same process if repeated.</summary>
    private bool TryStart(Stopwatch clock)
    {
        try
        {
            cluster.Local("up", "--nodes", 1, "--base-port", cluster.BasePort);
            return true;
        }
        catch (BenchException e) when (e.Message.Contains("is not ready after", StringComparison.Ordinal)
            && clock.Elapsed < StartTimeMax)
        {
            return false;
        }
    }

    private async ValueTask GetAsync(int number)
    {
        var entry = await client.GetAsync(KeyOf(number));
        if (entry is null || BinaryPrimitives.ReadInt32LittleEndian(entry.Value.Value.Memory.Span) != number)
            throw new BenchException($"The key {KeyOf(number)} is missing or has a wrong value.");
    }

    /// <summary>The first letter spreads the keys over four ranges, and 15 hexadecimal digits follow.</summary>
    private KvBytes KeyOf(int number)
    {
        // Multiplying by an odd number permutes the numbers of 60 bits, so no two keys are equal.
        var digits = workspace.Options.Large!.KeyOrder == KeyOrder.Random
            ? unchecked((ulong)number * 0x9E3779B97F4A7C15) & (ulong.MaxValue >> 4) : (ulong)number;
        var key = new byte[KeyBytes];
        Utf8Formatter.TryFormat(digits, key, out _, new('x', KeyBytes));
        key[0] = "bjpv"u8[number % 4];
        return key;
    }
}
