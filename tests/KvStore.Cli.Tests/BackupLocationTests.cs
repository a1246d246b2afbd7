using System.Text.RegularExpressions;

namespace KvStore.Cli.Tests;

/// <summary>How kvctl handles locations with partial, corrupt, renamed and foreign backups.</summary>
public sealed class BackupLocationTests(SingleNode node) : IClassFixture<SingleNode>, IDisposable
{
    private readonly string _home = Directory.CreateTempSubdirectory("kvstore-location-").FullName;
    private readonly string _prefix = $"{Guid.NewGuid():N}/";

    private string Backups => Path.Combine(_home, "parent", "backups");

    public void Dispose() => Directory.Delete(_home, recursive: true);

    [Fact]
    public async Task Partial_backups_do_not_replace_a_full_one()
    {
        var full = await CreateAsync("1");
        var oldestPartial = await CreateAsync("2", "--keyspaces", "etcd");
        await CreateAsync("3", "--keyspaces", "etcd");
        var prune = await RunAsync("backup", "prune", Backups, "--keep", "2");
        Assert.Equal((0, ""), (prune.ExitCode, prune.Output));
        Assert.Contains($"keeping {full}: too few newer", prune.Error, StringComparison.Ordinal);
        Assert.Equal("1", (await RestoreAsync()).Value);

        string[] keepOne = ["backup", "prune", Backups, "--keep", "1"];
        Assert.Equal(Path.GetFileName(oldestPartial) + "\n", (await RunAsync([.. keepOne, "--dry-run"])).Output);
        Assert.True(Directory.Exists(oldestPartial));
        Assert.Equal(Path.GetFileName(oldestPartial) + "\n", (await RunAsync(keepOne)).Output);
        Assert.Equal((true, false), (Directory.Exists(full), Directory.Exists(oldestPartial)));
    }

    [Theory]
    [InlineData("manifest.json")]
    [InlineData("000001.jsonl.zst")]
    public async Task A_corrupt_backup_is_named_stops_a_restore_and_is_never_counted(string name)
    {
        var good = await CreateAsync("good");
        var file = Path.Combine(await CreateAsync("bad"), name);
        await File.WriteAllBytesAsync(file, []);

        var list = await RunAsync("backup", "list", Backups);
        Assert.Equal(0, list.ExitCode);
        Assert.Contains("corrupt", list.Output, StringComparison.Ordinal);
        var prune = await RunAsync("backup", "prune", Backups, "--keep", "1");
        Assert.Equal((0, "", true), (prune.ExitCode, prune.Output, Directory.Exists(good)));
        var refused = await RunAsync("restore", Backups, "--prefix", _prefix, "--as", "restored/" + _prefix);
        Assert.Equal(1, refused.ExitCode);
        Assert.Contains($"--backup NAME): {Path.GetFileName(good)} (", refused.Error, StringComparison.Ordinal);
        Assert.Equal("good", (await RestoreAsync("--backup", Path.GetFileName(good))).Value);
        var verify = await RunAsync("backup", "verify", Backups);
        Assert.Equal(1, verify.ExitCode);
        Assert.All([list.Error, prune.Error, refused.Error, verify.Error],
            error => Assert.Contains($"{file} is corrupt", error, StringComparison.Ordinal));
    }

    [Fact]
    public async Task The_manifests_decide_which_backup_is_the_newest()
    {
        var renamed = Path.Combine(Backups, "before-upgrade");
        Directory.Move(await CreateAsync("old"), renamed);
        var newest = await CreateAsync("new");
        File.SetLastWriteTimeUtc(Path.Combine(renamed, "manifest.json"), DateTime.UtcNow.AddDays(1));

        var (value, error) = await RestoreAsync();
        Assert.Equal("new", value);
        Assert.Matches($"^kvctl: restoring backup {Regex.Escape(newest)} of cluster \\w+, taken at \\S+Z, with "
            + "keyspaces default,etcd,system\n$", error);
        Assert.Equal(newest + "\n", (await RunAsync("backup", "verify", Backups)).Output);
        Assert.Equal("", (await RunAsync("backup", "prune", Backups, "--keep", "1")).Output);
    }

    [Fact]
    public async Task A_restore_of_nothing_fails()
    {
        await CreateAsync("1");
        var run = await RunAsync("restore", Backups, "--prefix", "mistyped/");
        Assert.Equal(((int)ExitCode.NotFound, ""), (run.ExitCode, run.Output));
        Assert.Contains("no keys were restored", run.Error, StringComparison.Ordinal);
    }

    [UnixFact("file modes")]
    public async Task Backups_are_accessible_only_to_their_owner()
    {
        await CreateAsync("1");
        Assert.All(new DirectoryInfo(_home).GetFileSystemInfos("*", SearchOption.AllDirectories), entry =>
            Assert.Equal(entry is DirectoryInfo ? "700" : "600", Convert.ToString((int)entry.UnixFileMode, 8)));
    }

    [Fact]
    public async Task The_folder_of_one_backup_takes_no_other_backups()
    {
        var backup = await CreateAsync("1");
        foreach (var command in (string[])["create", "run"])
            Assert.Contains("is the folder of a single backup", (await RunAsync("backup", command, backup)).Error,
                StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("s3:backups/shop", "Did you mean s3://backups/shop?")]
    [InlineData("s3:/backups/shop", "Did you mean s3://backups/shop?")]
    [InlineData("s3//backups/shop", "Did you mean s3://backups/shop?")]
    [InlineData("S3://backups/shop", "Did you mean s3://backups/shop?")]
    [InlineData("gs:backups", "Expected a directory or s3://BUCKET/FOLDER.")]
    [InlineData("user@host:backups", "Expected a directory or s3://BUCKET/FOLDER.")]
    [InlineData("~/backups", "No shell has expanded the ~, so write the full path of the home directory.")]
    public async Task A_misspelled_location_is_refused(string location, string advice)
    {
        foreach (var command in (string[][])[["backup", "create"], ["backup", "run"], ["restore"]])
        {
            var run = await RunAsync([.. command, location]);
            Assert.Equal((2, $"kvctl: '{location}' is not a valid backup location. {advice}\n"),
                (run.ExitCode, run.Error));
        }
    }

    [Theory]
    [InlineData("s3/backups")]
    [InlineData("./s3:backups")]
    [InlineData("node-1:7101")]
    public async Task A_directory_may_resemble_a_remote_location(string location) =>
        Assert.Equal($"kvctl: there is no {location}\n", (await RunAsync("backup", "list", location)).Error);

    private async Task<string> CreateAsync(string value, params string[] options)
    {
        Assert.Equal(0, (await RunAsync("put", _prefix + "key", value)).ExitCode);
        var run = await RunAsync(["backup", "create", Backups, .. options]);
        Assert.True(run.ExitCode == 0, run.Error);
        return run.Output.TrimEnd('\n');
    }

    private async Task<(string Value, string Error)> RestoreAsync(params string[] options)
    {
        var run = await RunAsync(["restore", Backups, "--prefix", _prefix, "--as", "restored/" + _prefix, .. options]);
        Assert.True(run.ExitCode == 0, run.Error);
        return ((await RunAsync("get", $"restored/{_prefix}key")).Output.TrimEnd('\n'), run.Error);
    }

    private Task<CliRun> RunAsync(params string[] arguments) =>
        CliRun.OfAsync([.. arguments, "--timeout", "60s"], node.Endpoint);
}
