using System.Diagnostics;
using System.Text;
using KvStore.Storage.Engine;
using KvStore.Storage.Engine.Faster;
using KvStore.Storage.FileSystem;
using KvStore.Storage.Tests.FileSystem;
using KvStore.Tests;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit.Abstractions;

namespace KvStore.Storage.Tests.Engine;

/// <summary>
/// Tests the recovery of FASTER on the real disk. A child process writes, compacts, checkpoints and reclaims until the
/// test ends it at a random time, with SIGKILL or a power cut. KVSTORE_KILL_ROUNDS sets the number of rounds.
/// </summary>
public sealed class KillTests(ITestOutputHelper output)
{
    private const ulong Seed = 5;
    /// <summary>The state of the last checkpoint that is known to be complete.</summary>
    private string? _completed;
    private int _checkpoints, _passes;

    private static int Rounds(int otherwise) =>
        int.TryParse(Environment.GetEnvironmentVariable("KVSTORE_KILL_ROUNDS"), out var rounds) ? rounds : otherwise;

    [Fact]
    public void A_killed_store_comes_back_as_its_last_checkpoint()
    {
        var directory = System.IO.Directory.CreateTempSubdirectory("kvstore-kill-").FullName;
        var random = new Random(1);
        for (var round = 1; round <= Rounds(TestSize.Of(2, 20)); round++)
        {
            using var writer = Start(directory + "/group");
            var begun = Follow(writer, random, process => process.Kill());
            Check(directory + "/group", begun, round);
        }

        System.IO.Directory.Delete(directory, recursive: true);
        Report();
    }

    [Fact]
    public void A_store_whose_machine_lost_power_comes_back_as_its_last_checkpoint()
    {
        using var disk = LoopDisk.TryMake(out var reason);
        if (disk is null)
        {
            output.WriteLine(
                $"SKIPPED {nameof(A_store_whose_machine_lost_power_comes_back_as_its_last_checkpoint)}: {reason}");
            return;
        }

        var random = new Random(2);
        for (var round = 1; round <= Rounds(2); round++)
        {
            using var writer = Start(disk.Directory + "/group");
            var begun = Follow(writer, random, disk.CutPower);
            disk.Mount();
            Check(disk.Directory + "/group", begun, round);
        }

        Report();
    }

    private static Process Start(string directory)
    {
        var host = Environment.ProcessPath is { } path && Path.GetFileNameWithoutExtension(path) == "dotnet"
            ? path : "dotnet";
        return Process.Start(
            new ProcessStartInfo(host, [typeof(KillTests).Assembly.Location, "engine-writer", directory, $"{Seed}"])
            {
                RedirectStandardOutput = true,
            })!;
    }

    /// <summary>
    /// Lets the writer complete a reclaim pass and some checkpoints, and kills it shortly afterwards. Returns the
    /// states of the checkpoints that it began after the last completed one.
    /// </summary>
    private List<string> Follow(Process writer, Random random, Action<Process> end)
    {
        var begun = new List<string>();
        try
        {
            for (var passes = _passes; _passes == passes;) TakeNext();
            // Wait for at least two more checkpoints. The second is certain to begin after the reclaim pass, so it
            // frees the reclaimed space. Otherwise, the log would only grow.
            for (var checkpoints = _checkpoints + random.Next(2, 7); _checkpoints < checkpoints;) TakeNext();
            writer.WaitForExit(random.Next(0, 80));
            end(writer);
        }
        finally
        {
            writer.Kill();
            writer.WaitForExit();
        }

        while (writer.StandardOutput.ReadLine() is { } line) Take(line, begun);
        return begun;

        void TakeNext() => Take(
            writer.StandardOutput.ReadLine() ?? throw new InvalidOperationException("the writer ended by itself"),
            begun);
    }

    private void Take(string line, List<string> begun)
    {
        Assert.False(line.StartsWith("failed", StringComparison.Ordinal), line);
        if (line == "reclaimed") _passes++;
        if (line.StartsWith("begin ", StringComparison.Ordinal)) begun.Add(line[6..]);
        // The writer can report a checkpoint as done after it has reported a newer checkpoint. Ignore such a late
        // report, because the newer checkpoint has replaced the older.
        if (!line.StartsWith("done ", StringComparison.Ordinal) || !begun.Contains(line[5..])) return;
        _completed = line[5..];
        begun.RemoveRange(0, begun.IndexOf(_completed) + 1);
        _checkpoints++;
    }

    private void Check(string directory, List<string> begun, int round)
    {
        var fileSystem = FileSystems.ForThisPlatform();
        using var store =
            GroupStore.Open(fileSystem, directory, new FasterRecordStoreFactory(fileSystem, KilledWriter.Options),
                NullLogger.Instance);
        var state = store.RecoveredState is { } bytes ? Encoding.UTF8.GetString(bytes.Span) : null;
        Assert.True(state == _completed || begun.Contains(state!),
            $"round {round}: recovered '{state}' instead of '{_completed}' or one of '{string.Join("', '", begun)}'");
        var range = Assert.Single(store.Ranges);
        Assert.Equal(state, KilledWriter.StateOf(range));
        KilledWriter.Writes(Seed).Check(range);
        _completed = state;
    }

    private void Report() =>
        output.WriteLine($"{_checkpoints} checkpoints and {_passes} reclaim steps up to '{_completed}'");
}
