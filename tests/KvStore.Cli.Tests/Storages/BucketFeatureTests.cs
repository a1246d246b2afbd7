using KvStore.Backup;
using KvStore.Backup.Storage;

namespace KvStore.Cli.Tests.Storages;

/// <summary>Buckets that keep versions, report conflicts, or ignore the conditions of writes.</summary>
public sealed class BucketFeatureTests : IAsyncLifetime
{
    private static readonly byte[] One = [1], Two = [2, 2];
    private readonly FakeBucket _bucket = new();
    private readonly ManualTimeProvider _time = new();

    public Task InitializeAsync() => _bucket.StartAsync();

    public Task DisposeAsync() => _bucket.DisposeAsync().AsTask();

    [Fact]
    public async Task The_versions_of_a_held_lock_do_not_accumulate()
    {
        _bucket.VersionsMax = 20;
        using var storage = _bucket.Open(_time);
        var held = await storage.LockAsync("log", default);
        for (var renewal = 1; renewal <= 30; renewal++)
        {
            _time.AdvanceTo(renewal * S3Lock.RenewalInterval);
            await _time.UntilTimerIsSetAsync((renewal + 1) * S3Lock.RenewalInterval);
        }
        Assert.Equal(31, _bucket.Writes.Count);
        await held.DisposeAsync();
        Assert.Empty(_bucket.VersionsOf("in/log/lock"));
    }

    [Fact]
    public async Task A_lock_that_an_earlier_release_drove_to_the_version_limit_is_taken_over()
    {
        _bucket.VersionsMax = 3;
        using var storage = _bucket.Open(_time);
        for (byte i = 0; i < 3; i++) await storage.ReplaceAsync("log/lock", new[] { i }, default);
        var taking = storage.LockAsync("log", default);
        for (var at = S3Lock.RenewalInterval; at <= S3Lock.StaleAfter; at += S3Lock.RenewalInterval)
        {
            await _time.UntilTimerIsSetAsync(at);
            _time.AdvanceTo(at);
        }
        await using var held = await taking;
        Assert.Equal(2, _bucket.VersionsOf("in/log/lock").Count);
    }

    [Fact]
    public async Task A_deletion_removes_all_versions_of_its_file_and_of_no_other()
    {
        _bucket.VersionsMax = 100;
        using var storage = _bucket.Open(_time);
        foreach (var name in Enumerable.Repeat("file", 60).Concat(["file2", "file2"]))
            await storage.ReplaceAsync(name, One, default);
        await storage.DeleteAsync("file", default);
        Assert.Empty(_bucket.VersionsOf("in/file"));
        Assert.Equal(2, _bucket.VersionsOf("in/file2").Count);
    }

    [Fact]
    public async Task Without_the_permission_to_delete_versions_a_deletion_succeeds_and_warns_once()
    {
        (_bucket.VersionsMax, _bucket.ProtectsVersions) = (20, true);
        using var storage = _bucket.Open(_time);
        foreach (var name in (string[])["first", "second"])
        {
            await storage.CreateAsync(name, One, default);
            await storage.DeleteAsync(name, default);
            Assert.Null(await storage.ReadAsync(name, default));
        }
        Assert.Contains("s3:DeleteObjectVersion", Assert.Single(_bucket.Warnings), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_creation_that_meets_a_conflict_is_repeated()
    {
        _bucket.WritesToConflict = 1;
        using var storage = _bucket.Open(_time);
        await storage.CreateAsync("file", Two, default);
        Assert.Equal(Two, await storage.ReadAsync("file", default));
    }

    [Fact]
    public async Task Of_two_simultaneous_takers_of_a_lock_one_fails_even_if_the_store_ignores_conditions()
    {
        _bucket.IgnoresConditions = true;
        using var storage = _bucket.Open(_time);
        var taking = storage.LockAsync("log", default);
        await Task.WhenAny(taking, _time.UntilTimerIsSetAsync(2 * S3Lock.RenewalInterval));
        // Simulate another kvctl process, of any release, that has also found the lock free and now takes it.
        using var other = _bucket.Open(_time);
        await other.ReplaceAsync("log/lock", "other 1\n"u8.ToArray(), default);
        _time.AdvanceTo(2 * S3Lock.RenewalInterval);
        await Assert.ThrowsAsync<KvBackupException>(() => taking);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_holder_of_a_lock_overwrites_no_file_in_a_store_without_conditions(bool isSilent)
    {
        (_bucket.IgnoresConditions, _bucket.LacksConditions) = (isSilent, !isSilent);
        using var storage = _bucket.Open(_time);
        var taking = storage.LockAsync("log", default);
        await Task.WhenAny(taking, _time.UntilTimerIsSetAsync(2 * S3Lock.RenewalInterval));
        _time.AdvanceTo(2 * S3Lock.RenewalInterval);
        await using var held = await taking;
        await storage.CreateAsync("log/file", One, default);
        await Assert.ThrowsAsync<IOException>(() => storage.CreateAsync("log/file", Two, default));
        Assert.Equal(One, await storage.ReadAsync("log/file", default));
    }
}
