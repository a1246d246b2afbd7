using Amazon.Util;
using KvStore.Backup;
using KvStore.Backup.Continuous;
using KvStore.Backup.Full;
using KvStore.Backup.Progress;
using KvStore.Backup.Storage;
using KvStore.Client;

namespace KvStore.Cli.Tests.Storages;

/// <summary>The ways in which S3-compatible stores differ from each other, and credentials that expire.</summary>
public sealed class ObjectStoreTests : IAsyncLifetime
{
    private static readonly byte[] One = [1], Two = [2, 2];
    private readonly string _home = Directory.CreateTempSubdirectory("kvstore-store-").FullName;
    private readonly FakeBucket _bucket = new();
    private readonly ManualTimeProvider _time = new();

    public Task InitializeAsync() => _bucket.StartAsync();

    public async Task DisposeAsync()
    {
        await _bucket.DisposeAsync();
        Directory.Delete(_home, recursive: true);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_lock_is_renewed_whichever_form_of_an_ETag_the_store_expects(bool unquoted)
    {
        _bucket.ExpectsUnquotedTags = unquoted;
        using var storage = _bucket.Open(_time);
        await using var claim = await storage.LockAsync("a", default);
        for (var at = S3Lock.RenewalInterval; at <= S3Lock.StaleAfter; at += S3Lock.RenewalInterval)
        {
            _time.AdvanceTo(at);
            await _time.UntilTimerIsSetAsync(at + S3Lock.RenewalInterval);
            await storage.ReplaceAsync("a/file", One, default);
        }
        Assert.Equal(4, _bucket.Writes.Count(key => key == "in/a/lock"));
    }

    [Fact]
    public async Task An_idle_holder_renews_its_lock_as_often_as_released_programs_expect()
    {
        using var storage = _bucket.Open(_time);
        Assert.True(storage.ChargesPerRequest);
        await using var held = await storage.LockAsync(LogFolder.Parent, default);
        // The holder must keep rewriting the object "log/lock", because an earlier release of kvctl takes over a lock
        // that is unchanged for 15 s.
        for (var second = 5; second <= 15; second += 5)
        {
            var before = await storage.ReadAsync("log/lock", default);
            _time.AdvanceTo(TimeSpan.FromSeconds(second));
            await _time.UntilTimerIsSetAsync(TimeSpan.FromSeconds(second + 5));
            Assert.NotEqual(before, await storage.ReadAsync("log/lock", default));
        }
    }

    [Fact]
    public async Task A_write_that_exceeds_the_rate_limit_of_its_object_is_repeated()
    {
        using var storage = _bucket.Open(_time);
        await storage.ReplaceAsync("file", One, default);
        _bucket.WritesToThrottle = 3;
        await storage.ReplaceAsync("file", Two, default);
        Assert.Equal(Two, await storage.ReadAsync("file", default));
    }

    [Fact]
    public async Task Expired_credentials_are_read_again_from_their_file()
    {
        var file = Path.Combine(_home, "credentials");
        await WriteTokenAsync("first");
        using var storage = Open(new() { ["AWS_SHARED_CREDENTIALS_FILE"] = file });
        await storage.CreateAsync("file", One, default);
        await WriteTokenAsync("the-second");
        Assert.NotNull(await storage.FindAsync("file", default));
        await WriteTokenAsync("the-third-one");
        await storage.ReplaceAsync("file", Two, default);

        _bucket.ValidToken = "never-issued";
        var error = await Assert.ThrowsAsync<KvBackupException>(() => storage.FindAsync("file", default));
        Assert.Equal(KvBackupError.PermissionDenied, error.Error);

        Task WriteTokenAsync(string token) => File.WriteAllTextAsync(file,
            $"[default]\naws_access_key_id = a\naws_secret_access_key = b\naws_session_token = "
            + $"{_bucket.ValidToken = token}\n");
    }

    [Theory]
    [InlineData(403, "RequestTimeTooSkewed", "this machine's clock")]
    [InlineData(301, "PermanentRedirect", "AWS_REGION=eu-west-1")]
    [InlineData(400, "AuthorizationHeaderMalformed", "AWS_REGION=eu-west-1")]
    public async Task A_wrong_clock_or_region_is_named(int status, string code, string remedy)
    {
        _bucket.Refusal = (status, code);
        using var storage = _bucket.Open(_time);
        // The response to the HEAD request of FindAsync has no body, and so no error code.
        Func<Task>[] calls = [() => storage.FindAsync("file", default), () => storage.ReadAsync("file", default)];
        await Task.WhenAll(calls.Select(async call => Assert.Contains(remedy,
            (await Assert.ThrowsAsync<KvBackupException>(call)).Message, StringComparison.Ordinal)));
    }

    [Fact]
    public async Task Credentials_that_stay_expired_are_exit_code_8()
    {
        _bucket.ValidToken = "new";
        var run = await CliRun.OfAsync(["backup", "list", "s3://bucket/in"], environment: new()
        {
            ["AWS_ENDPOINT_URL"] = _bucket.Endpoint, ["AWS_ACCESS_KEY_ID"] = "a", ["AWS_SECRET_ACCESS_KEY"] = "b",
            ["AWS_SESSION_TOKEN"] = "old",
        });
        Assert.Equal(8, run.ExitCode);
        Assert.Contains("expired", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_web_identity_token_is_exchanged_only_on_request_and_again_when_the_keys_expire()
    {
        var file = Path.Combine(_home, "token");
        var environment = new Dictionary<string, string>
        {
            ["AWS_WEB_IDENTITY_TOKEN_FILE"] = file, ["AWS_ROLE_ARN"] = "arn:aws:iam::123456789012:role/backup",
            ["AWS_ENDPOINT_URL_STS"] = _bucket.Endpoint,
        };
        Assert.Equal(KvBackupError.InvalidArgument, Assert.Throws<KvBackupException>(() => Open(environment)).Error);

        environment["KVCTL_S3_WEB_IDENTITY"] = "true";
        using var storage = Open(environment);
        foreach (var token in (string[])["first", "second"])
        {
            await File.WriteAllTextAsync(file, $"{_bucket.ValidToken = token}\n");
            await storage.CreateAsync(token, One, default);
        }
        _bucket.ValidToken = "third";
        var error = await Assert.ThrowsAsync<KvBackupException>(() => storage.ReadAsync("first", default));
        Assert.Equal(KvBackupError.PermissionDenied, error.Error);
        Assert.StartsWith("STS rejected", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_library_neither_changes_the_environment_nor_contacts_the_metadata_service()
    {
        Assert.Equal(FakeMetadataService.Endpoint, EC2InstanceMetadata.ServiceEndpoint);
        var file = Path.Combine(_home, "token");
        await File.WriteAllTextAsync(file, _bucket.ValidToken = "token");
        using var storage = Open(new()
        {
            ["KVCTL_S3_WEB_IDENTITY"] = "true", ["AWS_WEB_IDENTITY_TOKEN_FILE"] = file, ["AWS_ROLE_ARN"] = "role",
        });
        await storage.CreateAsync("file", One, default);
        await storage.ListAsync("", default);
        Assert.False(FakeMetadataService.WasContacted);
        Assert.Equal(FakeMetadataService.SwitchAtStart, Environment.GetEnvironmentVariable(FakeMetadataService.Switch));
    }

    [Theory]
    [InlineData("credentials", "1 MiB")]
    [InlineData("config", "1 MiB")]
    [InlineData("token", "64 KiB")]
    public async Task An_oversized_credentials_or_token_file_is_refused(string name, string limit)
    {
        await File.WriteAllTextAsync(Path.Combine(_home, "credentials"), "");
        await File.WriteAllTextAsync(Path.Combine(_home, name), new string('#', (1 << 20) + 1));
        var run = await CliRun.OfAsync(["backup", "list", "s3://bucket/in"], environment: new()
        {
            ["AWS_ENDPOINT_URL"] = _bucket.Endpoint, ["KVCTL_S3_WEB_IDENTITY"] = "true", ["AWS_ROLE_ARN"] = "role",
            ["AWS_SHARED_CREDENTIALS_FILE"] = Path.Combine(_home, "credentials"),
            ["AWS_WEB_IDENTITY_TOKEN_FILE"] = Path.Combine(_home, "token"),
        });
        Assert.Equal(2, run.ExitCode);
        Assert.Matches($"/{name} cannot be \\w+: it is larger than the limit of {limit}", run.Error);
    }

    [Fact]
    public async Task Progress_in_a_directory_is_saved_only_every_few_seconds()
    {
        using var storage = new DirectoryStorage(_home);
        await using var backup = await PendingBackup.OpenAsync(storage, [], "cluster",
            [new KvRangePlace(1, 1, 1, "default", KvRange.All)], null, null, _time,
            new Notices(Assert.Fail, Assert.Fail), default);
        foreach (var (second, saved) in ((int, ulong)[])[(1, 1), (2, 1), (6, 6)])
        {
            _time.AdvanceTo(TimeSpan.FromSeconds(second));
            await backup.RecordAsync(backup.Manifest.Ranges[0] with { Revision = (ulong)second }, null, default);
            Assert.Equal(saved, (await backup.Folder.ReadProgressAsync(null, default)).Ranges[0].Revision);
        }
    }

    [Fact]
    public async Task Two_endpoints_with_the_same_bucket_and_path_have_separate_retention_holds()
    {
        await using var otherBucket = new FakeBucket();
        await otherBucket.StartAsync();
        using var storage = _bucket.Open(_time);
        using var same = _bucket.Open(_time);
        using var other = otherBucket.Open(_time);
        Assert.Equal(RetentionHoldName.Derive(storage), RetentionHoldName.Derive(same));
        Assert.NotEqual(RetentionHoldName.Derive(storage), RetentionHoldName.Derive(other));
    }

    [Fact]
    public async Task Progress_is_saved_every_few_seconds_and_a_failure_to_save_it_is_only_reported()
    {
        using var storage = _bucket.Open(_time);
        var clock = new ManualTimeProvider();
        var warnings = new List<string>();
        var place = new KvRangePlace(1, 1, 1, "default", KvRange.Prefix("a"));
        await using var backup = await PendingBackup.OpenAsync(storage, [], "cluster", [place], null, null, clock,
            new Notices(static _ => { }, warnings.Add), default);
        var range = backup.Manifest.Ranges[0];
        for (var i = 0; i < 3; i++) await backup.RecordAsync(range, null, default);
        Assert.Single(_bucket.Writes, key => key.EndsWith("/unfinished.json", StringComparison.Ordinal));

        _bucket.RejectsWritesTo = key => key.EndsWith("/unfinished.json", StringComparison.Ordinal);
        clock.AdvanceTo(TimeSpan.FromSeconds(10));
        await backup.RecordAsync(range with { Complete = true }, null, default);
        Assert.Contains("the progress could not be saved", Assert.Single(warnings), StringComparison.Ordinal);
        Assert.True(backup.Manifest.Ranges[0].Complete);
    }

    private S3Storage Open(Dictionary<string, string> environment) =>
        new(new S3Bucket(S3Settings.Read("s3://bucket/in",
            name => name == "AWS_ENDPOINT_URL" ? _bucket.Endpoint : environment.GetValueOrDefault(name))), _time,
        Assert.Fail);
}
