using System.Diagnostics;
using System.Globalization;
using KvStore.Bench.Data;
using KvStore.Bench.Suite.Ycsb;
using KvStore.Client;

namespace KvStore.Bench.Suite.Large;

/// <summary>A single-node cluster that is filled with the first <c>Keys</c> records of a <c>RecordSet</c>.</summary>
internal sealed class LargeNode(Workspace workspace, LocalCluster cluster, KvClient client, RecordSet records)
    : IAsyncDisposable
{
    private const int Readers = 256, KeysPerReport = 5_000_000;

    /// <summary>The disk space that a record needs beside its value, with room for its history and index.</summary>
    private const int OverheadBytes = 200;

    private static readonly TimeSpan StartTimeMax = TimeSpan.FromMinutes(30);

    public LocalCluster Cluster => cluster;

    public KvClient Client => client;

    public RecordSet Records => records;

    public int Keys { get; private set; }

    /// <summary>The size of all keys and values.</summary>
    public long LiveBytes => (long)Keys * records.RecordBytes;

    /// <summary>The directory with the files of all stores, which excludes the write-ahead log.</summary>
    public string StoresDirectory => $"{cluster.DataDirectory}/node-1/groups";

    public long ResidentBytes => cluster.Nodes().Single().WorkingSet64;

    /// <summary>The peak resident memory since the node's last start.</summary>
    public long PeakResidentBytes => cluster.Nodes().Single().PeakWorkingSet64;

    public static async Task<LargeNode> StartAsync(Workspace workspace, RecordSet records,
        Dictionary<string, object> settings)
    {
        var cluster = LocalCluster.StartSingle(workspace, workspace.Options.BasePort, settings);
        try
        {
            return new(workspace, cluster, await KvClient.ConnectAsync(cluster.Endpoints[0]), records);
        }
        catch
        {
            cluster.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Returns a directory's disk usage in bytes. It counts allocated blocks, because file lengths are misleading for
    /// sparse and preallocated files. The exit code of <c>du</c> is ignored, because it also fails for a file that a
    /// running node deletes meanwhile.
    /// </summary>
    public static double DiskBytesOf(string directory)
    {
        var (_, output, errors) = new Command("du", "--summarize", "--block-size=1", directory).TryRun();
        return output.Length > 0 ? double.Parse(output.Split('\t')[0], CultureInfo.InvariantCulture)
            : throw new BenchException($"The size of {directory} is unknown: {errors}");
    }

    /// <summary>Returns the bytes that the node has read since its start, by read calls and from the disk.</summary>
    public (long Calls, long Disk) BytesRead()
    {
        var counters = File.ReadLines($"/proc/{cluster.Nodes().Single().Id}/io").Select(line => line.Split(": "))
            .ToDictionary(fields => fields[0], fields => long.Parse(fields[1], CultureInfo.InvariantCulture));
        return (counters["rchar"], counters["read_bytes"]);
    }

    /// <summary>Adds keys until there are <paramref name="keys"/>.</summary>
    public async Task FillAsync(int keys)
    {
        var needed = (long)(keys - Keys) * (records.ValueBytes + OverheadBytes);
        if (new DriveInfo(workspace.Checkout.Root).AvailableFreeSpace < needed)
            throw new BenchException($"The load needs {needed / 1e9:N0} GB of free disk space. Use --quick.");
        while (Keys < keys)
        {
            var (end, clock) = (Math.Min(keys, Keys + KeysPerReport), Stopwatch.StartNew());
            await records.LoadAsync(client, Enumerable.Range(Keys, end - Keys), workspace.Interrupted);
            Console.Error.WriteLine($"  {end:N0} keys, {(end - Keys) / clock.Elapsed.TotalSeconds:N0} keys per second, "
                + $"{ResidentBytes >> 20:N0} MiB resident");
            Keys = end;
        }
    }

    /// <summary>Runs gets with a scrambled Zipfian distribution.</summary>
    public async Task<LoadResult> MeasureGetsAsync(double seconds) =>
        (await LoadDriver.RunClosedAsync(() => GetAsync((int)Zipfian.Scrambled(Keys)), Readers,
            Task.Delay(TimeSpan.FromSeconds(seconds), workspace.Interrupted))).RequireSuccess();

    /// <summary>Reads all records in key order.</summary>
    public async ValueTask ScanAsync()
    {
        var keys = await client.ScanAsync(KvRange.Prefix(records.Letters), null, workspace.Interrupted)
            .CountAsync(workspace.Interrupted);
        if (keys != Keys) throw new BenchException($"A scan returned {keys} of {Keys} keys.");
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

    /// <summary>
    /// Runs <c>kvctl local up</c>, which waits up to 30 s for the node. Running it again continues to wait for the same
    /// process.
    /// </summary>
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

    public async ValueTask GetAsync(int number)
    {
        var key = records.KeyOf(number);
        if (await client.GetAsync(key) is not { } entry || !records.IsValueOf(number, entry.Value.Span))
            throw new BenchException($"The key {key} is missing or has a wrong value.");
    }
}
