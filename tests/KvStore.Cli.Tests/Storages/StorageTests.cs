using KvStore.Backup;
using KvStore.Backup.Storage;

namespace KvStore.Cli.Tests.Storages;

/// <summary>
/// Tests the contract that every backup storage must meet, and that the S3 storage still meets it during failures.
/// </summary>
public sealed class StorageTests : IAsyncLifetime
{
    private static readonly byte[] One = [1], Two = [2, 2];
    private readonly string _home = Directory.CreateTempSubdirectory("kvstore-storage-").FullName;
    private readonly FakeBucket _bucket = new();
    private readonly ManualTimeProvider _time = new(), _otherTime = new();

    public Task InitializeAsync() => _bucket.StartAsync();

    public async Task DisposeAsync()
    {
        await _bucket.DisposeAsync();
        Directory.Delete(_home, recursive: true);
    }

    [Theory]
    [InlineData("directory")]
    [InlineData("bucket")]
    [InlineData("bucket without conditions")]
    public async Task Files_are_written_once_listed_and_removed(string kind)
    {
        _bucket.LacksConditions = kind == "bucket without conditions";
        using IBackupStorage storage = kind == "directory" ? new DirectoryStorage(_home) : _bucket.Open(_time);
        string[] names = ["a/2", "a/1", "a/b/1", "a/b/2"];
        foreach (var name in names.Append("ab/1")) await storage.CreateAsync(name, One, default);
        await Assert.ThrowsAsync<IOException>(() => storage.CreateAsync("a/1", Two, default));
        await storage.ReplaceAsync("a/2", Two, default);
        if (!_bucket.LacksConditions) await (await storage.LockAsync("a", default)).DisposeAsync();
        Assert.Equal(One, await storage.ReadAsync("a/1", default));
        Assert.Equal(2, (await storage.FindAsync("a/2", default))!.Bytes);
        var listing = (await storage.ListAsync("a", default))!;
        Assert.Equal(["b"], listing.Folders);
        Assert.Equal([("1", 1L), ("2", 2L)], listing.Files.Select(file => (file.Name, file.Bytes)));

        foreach (var name in names.Append("none")) await storage.DeleteAsync(name, default);
        Assert.Null(await storage.ReadAsync("a/1", default));
        Assert.Null(await storage.FindAsync("a/1", default));
        Assert.Null(await storage.ListAsync("a", default));
        Assert.Equal(["ab"], (await storage.ListAsync("", default))!.Folders);
    }

    [Fact]
    public async Task A_write_that_is_repeated_is_not_taken_for_that_of_another()
    {
        using var storage = _bucket.Open(_time);
        _bucket.FailsAfterWrite = true;
        await storage.CreateAsync("file", Two, default);
        Assert.Equal(Two, await storage.ReadAsync("file", default));
    }

    [Fact]
    public async Task A_download_that_breaks_off_names_its_file()
    {
        using var storage = _bucket.Open(_time);
        await storage.CreateAsync("file", Two, default);
        _bucket.CutsAnswers = true;
        var error = await Assert.ThrowsAsync<IOException>(() => storage.ReadAsync("file", default));
        Assert.StartsWith("s3://bucket/in/file: ", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_lock_that_is_renewed_keeps_others_out()
    {
        using S3Storage holder = _bucket.Open(_time), other = _bucket.Open(_otherTime);
        await using var held = await holder.LockAsync("a", default);
        var asked = other.LockAsync("a", default);
        await _otherTime.UntilTimerIsSetAsync(S3Lock.RenewalInterval);
        _time.AdvanceTo(S3Lock.RenewalInterval);
        await _time.UntilTimerIsSetAsync(2 * S3Lock.RenewalInterval);
        _otherTime.AdvanceTo(S3Lock.RenewalInterval);
        var error = await Assert.ThrowsAsync<KvBackupException>(() => asked);
        Assert.Contains("is writing to s3://bucket/in/a.", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_paused_holder_loses_its_lock_and_writes_nothing()
    {
        using S3Storage holder = _bucket.Open(_time), other = _bucket.Open(_otherTime);
        var lost = await holder.LockAsync("a", default);
        var asked = other.LockAsync("a", default);
        for (var at = S3Lock.RenewalInterval; at <= S3Lock.StaleAfter; at += S3Lock.RenewalInterval)
        {
            await _otherTime.UntilTimerIsSetAsync(at);
            _otherTime.AdvanceTo(at);
        }
        await using var held = await asked;
        _time.AdvanceTo(S3Lock.StaleAfter);
        await Assert.ThrowsAsync<KvBackupException>(() => holder.ReplaceAsync("a/file", One, default));
        await lost.DisposeAsync();
        Assert.Equal(["lock"], (await other.ListAsync("a", default))!.Files.Select(file => file.Name));
    }

    /// <summary>The test only reads the settings and creates no client.</summary>
    [Theory]
    [InlineData("s3://", "", "Expected s3://BUCKET/FOLDER")]
    [InlineData("s3://bucket/a//b", "", "Expected s3://BUCKET/FOLDER")]
    [InlineData("s3://bucket", "", "needs AWS_REGION")]
    [InlineData("s3://bucket", "AWS_REGION=eu west", "is not a valid region")]
    [InlineData("s3://bucket", "AWS_ENDPOINT_URL=localhost:8333", "Expected https://HOST")]
    [InlineData("s3://bucket", "AWS_PROFILE=shop", "there is no profile 'shop'")]
    [InlineData("s3://bucket", "AWS_REGION=eu-west-1", "needs AWS_ACCESS_KEY_ID")]
    public void A_setting_that_is_missing_is_named_and_not_searched_for(string place, string variable, string why)
    {
        var error = Assert.Throws<KvBackupException>(
            () => S3Settings.Read(place, name => variable.Split('=') is [var set, var to] && set == name ? to : null));
        Assert.Contains(why, error.Message, StringComparison.Ordinal);
    }
}
