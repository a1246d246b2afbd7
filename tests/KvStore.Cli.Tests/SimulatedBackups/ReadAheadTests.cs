using System.Security.Cryptography;
using KvStore.Backup;
using KvStore.Backup.Files;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>A restore downloads the next file while it writes the keys of the current one.</summary>
public sealed class ReadAheadTests : IDisposable
{
    private readonly MemoryStorage _storage = new(new KvctlLife(), TimeProvider.System);
    private readonly List<BackupFile> _files = [];

    public ReadAheadTests()
    {
        foreach (var name in (string[])["a", "b", "c"])
            _files.Add(new BackupFile(name, Range: 1, Keys: 1, Bytes: 1,
                Convert.ToHexStringLower(SHA256.HashData(_storage.Files[name] = [1]))));
    }

    public void Dispose() => _storage.Dispose();

    [Fact]
    public async Task Exactly_one_file_is_read_ahead()
    {
        var steps = new List<string>();
        _storage.Reading = (name, _) =>
        {
            steps.Add($"read {name}");
            return Task.CompletedTask;
        };
        await foreach (var (file, _) in Read()) steps.Add($"use {file.Name}");
        Assert.Equal(["read a", "read b", "use a", "read c", "use b", "use c"], steps);
    }

    [Fact]
    public async Task A_corrupt_file_fails_when_it_is_its_turn()
    {
        _storage.Files["b"] = [2];
        await using var files = Read().GetAsyncEnumerator();
        Assert.True(await files.MoveNextAsync());
        var error = await Assert.ThrowsAsync<KvBackupException>(() => files.MoveNextAsync().AsTask());
        Assert.EndsWith("b is corrupt: its checksum does not match", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_caller_that_stops_cancels_the_download()
    {
        var download = Task.CompletedTask;
        _storage.Reading = (name, token) =>
            name == "a" ? Task.CompletedTask : download = Task.Delay(Timeout.InfiniteTimeSpan, token);
        await using (var files = Read().GetAsyncEnumerator()) Assert.True(await files.MoveNextAsync());
        Assert.True(download.IsCanceled);
    }

    private IAsyncEnumerable<(BackupFile File, BackupFileContent Content)> Read() =>
        new BackupFolder(_storage, "").ReadAheadAsync(_files, CancellationToken.None);
}
