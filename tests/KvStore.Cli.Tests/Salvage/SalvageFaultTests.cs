using System.Text.Json;
using KvStore.Server.Salvage;
using KvStore.Tests;
using Xunit.Abstractions;

namespace KvStore.Cli.Tests.Salvage;

/// <summary>Salvages the real files of a node after seeded faults, and compares the result with its history.</summary>
public sealed class SalvageFaultTests(ITestOutputHelper log)
{
    /// <summary>The kinds of files whose content other files repeat.</summary>
    private static readonly string[] Redundant =
        ["MANIFEST", "index.", "index-", "tail-", "IDENTITY", FileFault.Other];

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Category", "Long")]
    public async Task Every_key_has_its_value_or_is_reported_and_the_original_is_unchanged(bool isEncrypted)
    {
        await using var written = new WrittenDirectory();
        await written.WriteAsync(seed: isEncrypted ? 2 : 1, isEncrypted);
        var directory = written.Options.DataDirectory;
        var intact = ReadImage(directory);

        var kinds = FileFault.Targets.Length;
        var stored = intact;
        for (var number = 0; number < TestSize.Of(quick: kinds, full: 12 * kinds); number++)
        {
            var random = new Random(2 * number + (isEncrypted ? 1 : 0));
            var image = new Dictionary<string, byte[]>(intact);
            List<FileFault> faults = [FileFault.Apply(image, FileFault.Targets[number % kinds], random)];
            var isSingle = (number / kinds % 2 == 0) != isEncrypted;
            for (var more = isSingle ? 0 : random.Next(1, 4); more > 0; more--)
                faults.Add(FileFault.Apply(image, FileFault.Targets[random.Next(kinds)], random));
            WriteImage(directory, stored, stored = image);

            using var run = new SalvageRun(written.Options, WrittenDirectory.Stores);

            log.WriteLine($"Case {number} exits with {run.ExitCode} after {string.Join(", ", faults)}");
            Assert.True(run.ExitCode is SalvageCommand.Complete or SalvageCommand.Partial, run.Output);
            Assert.Equal(run.Report.Count == 0, run.ExitCode == SalvageCommand.Complete);
            AssertUnchanged(directory, image);
            AssertHonest(written, run);
            if (faults is [var only]) AssertConfined(written, run, only);
        }
    }

    private static void AssertHonest(WrittenDirectory written, SalvageRun run)
    {
        var (backup, report) = (run.ReadBackup(), run.Report);
        var offered = run.LinesOf("later-*").Concat(run.LinesOf("unassigned-*"))
            .Select(line => (line.Text("key")!, line.Text("value")!));
        foreach (var (key, value) in backup.Select(each => (each.Key, each.Value.Value)).Concat(offered))
            Assert.True(written.History[key].Exists(write => write.Value == value), $"{key} has an invented value");
        foreach (var (key, (keyspace, _)) in backup) Assert.True(IsKeyspaceOf(key, keyspace), $"{key} in {keyspace}");

        foreach (var (key, writes) in written.History)
        {
            var isRight = backup.GetValueOrDefault(key).Value == writes[^1].Value;
            Assert.True(isRight || report.Exists(line => Excuses(line, key, writes[^1].Revision)),
                $"{key} lacks its write of revision {writes[^1].Revision}\n{run.Output}");
        }
    }

    /// <summary>A single fault may cost only the data that it has touched.</summary>
    private static void AssertConfined(WrittenDirectory written, SalvageRun run, FileFault fault)
    {
        var (backup, report) = (run.ReadBackup(), run.Report);
        if (Redundant.Contains(fault.Target)) Assert.True(run.ExitCode == SalvageCommand.Complete, run.Output);
        if (fault.Path.Split('/') is ["groups", var group, ..])
            Assert.All(run.Output.Split('\n').Where(line => line.Contains("May be stale", StringComparison.Ordinal)),
                line => Assert.Contains($"Group {group}:", line, StringComparison.Ordinal));

        var offered = run.LinesOf("later-*").Concat(run.LinesOf("unassigned-*"))
            .Select(line => (line.Text("key"), line.Text("value"))).ToHashSet();
        var named = report.Select(line => line.Text("key")).ToHashSet();
        var gone = written.History.Select(each => (each.Key, each.Value[^1].Value)).Count(last => last.Value is not null
            && backup.GetValueOrDefault(last.Key).Value != last.Value && !offered.Contains(last)
            && !named.Contains(last.Key));
        var lost = report.Count(line => line.Text("kind") == "lost");

        // A state can hold the write of a prepared transaction. A bit is in one WAL batch, which has one command. With
        // encryption, it can affect two adjacent records.
        var isBit = fault.Kind == FileFault.Kinds.FlippedBit;
        if (fault.Target is not (FileFault.Segment or FileFault.Folder))
            Assert.True(gone <= (fault.Target == "state-" ? 1 : 0), run.Output);
        if (fault.Target == FileFault.Segment && isBit) Assert.True(gone <= 2, run.Output);
        if (fault.Target is not (FileFault.Log or FileFault.Compressed)) Assert.True(lost == 0, run.Output);
        if (fault.Target == FileFault.Log && isBit) Assert.True(lost <= 2, run.Output);
    }

    /// <summary>Whether a line of the report admits that the key may lack its write with this revision.</summary>
    private static bool Excuses(JsonElement line, string key, ulong revision)
    {
        if (line.Text("kind") == "metadata")
            return WrittenDirectory.KeyspaceOf(key) == WrittenDirectory.CreatedKeyspace
                && line.Text("reason")!.StartsWith("The cluster map is lost", StringComparison.Ordinal);
        if (!IsKeyspaceOf(key, line.Text("keyspace")!)) return false;

        var isWithin = line.Text("start") is { } start && string.CompareOrdinal(key, start) >= 0
            && (line.Text("end") == "" || string.CompareOrdinal(key, line.Text("end")) < 0);
        return line.Text("kind") switch
        {
            "lost" or "undecided" => line.Text("key") == key,
            "stale" => isWithin && revision > line.GetProperty("after_revision").GetUInt64(),
            "missing" => isWithin,
            _ => false,
        };
    }

    private static bool IsKeyspaceOf(string key, string keyspace) => WrittenDirectory.KeyspaceOf(key)
        == (keyspace.StartsWith("salvaged-", StringComparison.Ordinal) ? WrittenDirectory.CreatedKeyspace : keyspace);

    private static void AssertUnchanged(string directory, Dictionary<string, byte[]> image)
    {
        var found = ReadImage(directory);
        Assert.Equal(image.Keys.Order(), found.Keys.Order());
        Assert.All(image.Keys, path => Assert.True(found[path].AsSpan().SequenceEqual(image[path])));
    }

    private static Dictionary<string, byte[]> ReadImage(string directory) =>
        Directory.GetFiles(directory, "*", SearchOption.AllDirectories).ToDictionary(
            path => Path.GetRelativePath(directory, path).Replace('\\', '/'), File.ReadAllBytes);

    /// <summary>Writes only the differences, and removes the directories that have become empty.</summary>
    private static void WriteImage(string directory, Dictionary<string, byte[]> old, Dictionary<string, byte[]> image)
    {
        foreach (var path in old.Keys.Except(image.Keys)) File.Delete($"{directory}/{path}");
        foreach (var (path, content) in image.Where(file => old.GetValueOrDefault(file.Key) != file.Value))
        {
            Directory.CreateDirectory(Path.GetDirectoryName($"{directory}/{path}")!);
            File.WriteAllBytes($"{directory}/{path}", content);
        }

        foreach (var folder in Directory.GetDirectories(directory, "*", SearchOption.AllDirectories).OrderDescending())
            if (Directory.GetFileSystemEntries(folder) is []) Directory.Delete(folder);
    }
}
