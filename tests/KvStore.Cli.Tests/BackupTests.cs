using System.Security.Cryptography;
using KvStore.Backup.Files;
using KvStore.Backup.Storage;

namespace KvStore.Cli.Tests;

/// <summary>
/// Covers the contents of backups, the failures that stop a backup, and the detection of corrupt backups.
/// </summary>
public sealed class BackupTests(SingleNode node) : IClassFixture<SingleNode>, IDisposable
{
    private static readonly string Filled =
        string.Concat(
            Enumerable.Range(0, 60).Select(i => $$"""{"key":"{{(char)('a' + i % 26)}}{{i}}","value":"{{i}}"}""" + "\n"));

    private readonly string _home = Directory.CreateTempSubdirectory("kvstore-backup-").FullName;

    private string KeyFile => Path.Combine(_home, "key");

    private string Backups => Path.Combine(_home, "backups");

    public void Dispose() => Directory.Delete(_home, recursive: true);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_flipped_or_missing_byte_is_found_in_every_file(bool encrypted)
    {
        var folder = await CreateAsync(encrypted);
        string[] verify = ["verify", folder.Path, .. encrypted ? (string[])["--key-file", KeyFile] : []];
        Assert.Equal((0, folder.Path + "\n", ""), await RunAsync(verify));
        foreach (var file in Directory.GetFiles(folder.Path))
        {
            var bytes = await File.ReadAllBytesAsync(file);
            for (var place = 0; place < bytes.Length; place += Math.Max(1, bytes.Length / 20))
            {
                byte[] flipped = [.. bytes];
                flipped[place] ^= 1;
                await RefusedAsync(flipped);
            }
            await RefusedAsync(bytes[..^1]);
            await File.WriteAllBytesAsync(file, bytes);

            async Task RefusedAsync(byte[] corrupt)
            {
                await File.WriteAllBytesAsync(file, corrupt);
                var (code, output, error) = await RunAsync(verify);
                Assert.Equal((1, ""), (code, output));
                Assert.StartsWith($"kvctl: {file} is ", error, StringComparison.Ordinal);
            }
        }
    }

    [Fact]
    public async Task One_that_was_stopped_is_gone_on_with()
    {
        var folder = await CreateAsync(encrypted: true);
        var whole = await folder.ReadManifestAsync(BackupKeyFile.Read(KeyFile), default);
        var kept = whole.Files.Take(3).ToList();
        var ranges = whole.Ranges.Select((range, i) => i < 2 ? range : range with { Complete = false }).ToList();
        var key = folder.UnwrapKey(whole, BackupKeyFile.Read(KeyFile));
        File.Delete(folder.PathOf("manifest.json"));
        await folder.WriteProgressAsync(whole with { Finished = null, Ranges = ranges, Files = kept }, key, default);
        Assert.Contains("unfinished", (await RunAsync("list", Backups)).Output, StringComparison.Ordinal);

        var (code, output, error) = await RunAsync("create", Backups, "--key-file", KeyFile);
        Assert.Equal((0, folder.Path + "\n", $"kvctl: resuming {folder.Path}\n"), (code, output, error));
        var after = await folder.ReadManifestAsync(BackupKeyFile.Read(KeyFile), default);
        // The third range has a file but no resume token, as in a backup that an earlier release left unfinished. The
        // resumed backup must read that range again, and keep only the first two files.
        Assert.Equal(kept.Take(2), after.Files.Intersect(kept));
        Assert.Equal(whole.Keys, after.Keys);
        Assert.Equal(whole.Ranges.Select(range => range.Revision), after.Ranges.Select(range => range.Revision));
        Assert.Equal(0, (await RunAsync("verify", Backups)).Code);
    }

    [Fact]
    public async Task Another_key_and_none_are_told_apart()
    {
        var folder = await CreateAsync(encrypted: true);
        Assert.Equal(0, (await RunAsync("show", folder.Path, "--key-file", KeyFile)).Code);
        await File.WriteAllTextAsync(KeyFile, Convert.ToBase64String(RandomNumberGenerator.GetBytes(32)));
        Assert.Equal((2, "", $"kvctl: {folder.Path} is encrypted with another key\n"),
            await RunAsync("show", folder.Path, "--key-file", KeyFile));
        await File.WriteAllTextAsync(KeyFile, "secret");
        Assert.Contains("a valid key", (await RunAsync("show", folder.Path, "--key-file", KeyFile)).Error,
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_backup_without_a_key_follows_an_encrypted_one_only_on_request()
    {
        var encrypted = await CreateAsync(encrypted: true);

        var refused = await RunAsync("create", Backups);

        Assert.Equal((2, ""), (refused.Code, refused.Output));
        Assert.Contains($"{encrypted.Path} is encrypted", refused.Error, StringComparison.Ordinal);
        Assert.Equal(0, (await RunAsync("create", Backups, "--allow-plaintext")).Code);
    }

    [Fact]
    public async Task What_is_not_there_is_said()
    {
        Assert.Equal((3, "", $"kvctl: there is no {Backups}\n"), await RunAsync("show", Backups));
        Directory.CreateDirectory(Backups);
        Assert.Equal((3, "", $"kvctl: there is no finished backup in {Backups}\n"), await RunAsync("verify", Backups));
        Assert.Equal((3, "", "kvctl: there is no keyspace 'none'\n"),
            await RunAsync("create", Backups, "--keyspaces", "default,none"));
    }

    [Fact]
    public async Task The_newest_stay_when_others_are_removed()
    {
        BackupFolder[] made = [await CreateAsync(false), await CreateAsync(false), await CreateAsync(false)];
        Assert.Equal((0, "", ""), await RunAsync("prune", Backups, "--keep", "3"));
        Assert.Equal((0, $"{made[0].Name}\n{made[1].Name}\n", ""), await RunAsync("prune", Backups, "--keep", "1"));
        Assert.Equal([made[2].Path], Directory.GetDirectories(Backups, "2*"));
        Assert.Equal(2, (await RunAsync("prune", Backups, "--keep", "0")).Code);
    }

    private async Task<BackupFolder> CreateAsync(bool encrypted)
    {
        Assert.Equal(0, (await CliRun.OfAsync(["import"], node.Endpoint, Filled)).ExitCode);
        await File.WriteAllTextAsync(KeyFile, Convert.ToBase64String(RandomNumberGenerator.GetBytes(32)));
        string[] key = encrypted ? ["--key-file", KeyFile] : [];
        var (code, output, error) = await RunAsync(["create", Backups, .. key]);
        Assert.Equal((0, ""), (code, error));
        return new BackupFolder(new DirectoryStorage(output.TrimEnd('\n')), "");
    }

    private async Task<(int Code, string Output, string Error)> RunAsync(params string[] arguments)
    {
        var run = await CliRun.OfAsync(["backup", .. arguments], node.Endpoint);
        return (run.ExitCode, run.Output, run.Error);
    }
}
