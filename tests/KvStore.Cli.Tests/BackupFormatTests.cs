using System.IO.Compression;
using System.Security.Cryptography;
using System.Text.Json;
using KvStore.Backup.Continuous;
using KvStore.Backup.Files;
using KvStore.Cli.Tests.SimulatedBackups;
using static KvStore.Cli.Tests.SimulatedBackups.BackupScene;

namespace KvStore.Cli.Tests;

/// <summary>
/// Tests backup locations that are shared with an earlier release, which can read only backup format 1.
/// </summary>
public sealed class BackupFormatTests : IDisposable
{
    private readonly BackupScene _scene = new(1);

    private SortedDictionary<string, byte[]> Files => _scene.Storage.Files;

    public void Dispose() => _scene.Dispose();

    [Scenario]
    public void A_full_backup_leaves_a_guard_that_survives_pruning()
    {
        for (var i = 0; i < 2; i++)
        {
            Done(_scene.CreateAsync(_scene.Cluster));
            _scene.Pass(1);
        }
        Assert.Single(_scene.Prune(new(), _scene.GetUtcNow().AddDays(2)));
        AssertThatFormat1ReadersStop();
    }

    [Scenario]
    public void A_log_that_began_in_format_1_continues_without_a_gap_and_gets_a_guard()
    {
        _scene.Save(4);
        _scene.EndKvctl();
        ConvertLogToFormat1();
        var from = _scene.Covered.Single().From;
        _scene.Pass(3);
        var whileStopped = _scene.Second;
        _scene.Save(2);

        Assert.Empty(_scene.Told);
        Assert.Equal(from, _scene.Covered.Single().From);
        _scene.Check(whileStopped);
        AssertThatFormat1ReadersStop();
    }

    /// <summary>
    /// Asserts that a release that reads only format 1 would stop with an error. Such a release first opens the oldest
    /// log whose name is a timestamp, finds segments by their gzip files, and stops at a manifest with a higher format.
    /// </summary>
    private void AssertThatFormat1ReadersStop()
    {
        var first = Files.Keys.First(name => name.StartsWith("log/", StringComparison.Ordinal));
        Assert.Matches(@"^log/\d{8}T\d{6}\.\d{3}Z/\d{10}\.json$", first);
        Assert.Contains(first + "l.gz", Files.Keys);
        using var envelope = JsonDocument.Parse(Files[first]);
        Assert.Equal(2, envelope.RootElement.GetProperty("manifest").GetProperty("format").GetInt32());
    }

    private void ConvertLogToFormat1()
    {
        var window = _scene.Covered.Single();
        foreach (var name in Files.Keys.Where(name =>
            name.Contains(BackupFormatMarker.LogName, StringComparison.Ordinal))
            .ToList())
            Files.Remove(name);
        foreach (var segment in window.Log.CheckAsync(1, window.Last.Number, default).ToBlockingEnumerable())
        {
            using var compressed = new MemoryStream();
            using (var gzip = new GZipStream(compressed, CompressionLevel.Fastest))
                gzip.Write(Done(window.Log.Files.ReadFileAsync(segment.File, default)).ReadBytes(null));
            var bytes = compressed.ToArray();
            var file = segment.File with
            {
                Name = $"{segment.Number:D10}.jsonl.gz", Bytes = bytes.Length,
                Sha256 = Convert.ToHexStringLower(SHA256.HashData(bytes)),
            };
            Done(window.Log.Files.DeleteFileAsync(segment.File.Name, default));
            Done(window.Log.Files.DeleteFileAsync(LogFolder.ManifestName(segment.Number), default));
            Done(window.Log.Files.WriteFileAsync(file.Name, bytes, default));
            Done(window.Log.AppendAsync(segment with { Format = 1, File = file }, null, default));
        }
    }
}
