using System.Security.Cryptography.X509Certificates;
using KvStore.Client;
using KvStore.Client.Recipes;
using KvStore.Client.Transactions;
using KvStore.Client.Users;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace KvStore.Server.Tests.Access;

/// <summary>
/// Tests applications whose user is restricted to a key prefix, and the ways in which an application can pass
/// credentials to the SDK.
/// </summary>
public sealed class ApplicationUserTests(UserCluster cluster) : IClassFixture<UserCluster>
{
    [Theory]
    [InlineData("direct")]
    [InlineData("decorated")]
    public async Task A_user_with_one_prefix_can_use_every_recipe_and_the_health_check(string user)
    {
        var prefix = $"{user}/";
        var certificate =
            await cluster.AddAsync(user, UserCluster.On(prefix), KvPermission.OnLocks(KvAccess.ReadWrite, prefix));
        var client = ((IKvClient)cluster.Connect(certificate)).WithPrefix(prefix);
        if (user == "decorated") client = Decorator.Of(client);

        await using var permit = await new KvSemaphore(client, "s", 1).AcquireAsync();
        await client.PutAsync("config/Color", "red", new KvWriteOptions { Fence = permit });
        using var configuration = (ConfigurationRoot)new ConfigurationBuilder().AddKvStore(client, "config/").Build();
        Assert.Equal("red", configuration["Color"]);

        var queue = new KvWorkQueue(client, "q");
        await queue.EnqueueAsync("job");
        await using var job = await queue.TakeAsync();
        await job.CompleteAsync([KvOperation.Put("done", job.Payload)]);
        Assert.Equal(("job", 0), (await cluster.Root.GetStringAsync($"{prefix}done"), await queue.CountAsync()));

        var registry = new KvServiceRegistry(client);
        await using var registration = await registry.RegisterAsync("billing", "one", "address");
        Assert.Equal("address", Assert.Single(await registry.WatchAsync("billing").FirstAsync()).Address);

        await using var ids = new KvUniqueIds(client, "i");
        Assert.True(await ids.NextAsync() < await ids.NextAsync());

        var limiter = new KvRateLimiter(client, "r", 1, TimeSpan.FromHours(1));
        Assert.True((await limiter.TryAcquireAsync()).Granted);
        Assert.False((await limiter.TryAcquireAsync()).Granted);

        var services = new ServiceCollection().AddLogging().AddSingleton(client);
        services.AddHealthChecks().AddKvStoreClient(timeout: Patiently.Limit);
        await using var provider = services.BuildServiceProvider();
        Assert.Equal(HealthStatus.Healthy,
            (await provider.GetRequiredService<HealthCheckService>().CheckHealthAsync()).Status);
        await Assert.ThrowsAsync<KvPermissionDeniedException>(
            async () => await cluster.Connect(certificate).GetAsync(KvStoreHealthChecks.Key));
    }

    [Fact]
    public async Task A_password_comes_from_a_file_that_is_rotated_or_from_a_callback_that_fails_at_first()
    {
        await cluster.AddAsync("rotated", UserCluster.On("rotated/"));
        await cluster.Root.Users.SetPasswordAsync("rotated", "first password");
        var file = cluster.Authority.Write("password", "first password\n");
        var fromFile = cluster.Connect(null, options => (options.User, options.PasswordFile) = ("rotated", file));
        await fromFile.PutAsync("rotated/k", "1");

        await File.WriteAllTextAsync(file, "second password\r\n");
        await cluster.Root.Users.SetPasswordAsync("rotated", "second password");
        await fromFile.PutAsync("rotated/k", "2");

        var calls = 0;
        var fromCallback = cluster.Connect(null, options => (options.User, options.PasswordProvider) = ("rotated",
            _ => Interlocked.Increment(ref calls) == 1
                ? throw new IOException("The secret store is down.") : new ValueTask<string>("second password")));
        Assert.Equal("2", await fromCallback.GetStringAsync("rotated/k"));

        var failing = cluster.Authority.ClientOptions(null);
        (failing.User, failing.ConnectTimeout) = ("rotated", Patiently.Limit);
        failing.PasswordProvider = _ => throw new IOException("The secret store is down.");
        var error = await Assert.ThrowsAsync<KvUnavailableException>(
            () => KvClient.ConnectAsync(cluster.Homes[0].Options.ClientAddress, failing));
        Assert.Contains("obtaining the password failed: The secret store is down.", error.Message);
    }

    [Fact]
    public async Task Certificates_in_memory_take_the_place_of_files()
    {
        var file = await cluster.AddAsync("loaded", UserCluster.On("loaded/"));
        using var certificate = X509Certificate2.CreateFromPemFile(file, TestAuthority.KeyOf(file));
        using var authority = X509CertificateLoader.LoadCertificateFromFile(cluster.Authority.File);
        KvClient client;
        using (X509Certificate2 own = new(certificate), trusted = new(authority))
            client = cluster.Connect(null, options =>
                (options.AuthorityFile, options.CertificateAuthorities, options.ClientCertificate) =
                    (null, [trusted], own));
        // Run the client's periodic check of its credentials. The check must work although the application has disposed
        // the certificates that it passed in.
        client.Credentials!.PollFiles();
        await client.PutAsync("loaded/k", "v");
        await Assert.ThrowsAsync<KvPermissionDeniedException>(async () => await client.GetAsync("other"));

        using var other = new TestAuthority();
        using var unrelated = X509CertificateLoader.LoadCertificateFromFile(other.File);
        var address = cluster.Homes[0].Options.ClientAddress;
        await Assert.ThrowsAsync<KvUnavailableException>(() => KvClient.ConnectAsync(address,
            new KvClientOptions { CertificateAuthorities = [unrelated], ClientCertificate = certificate }));
        Assert.Contains("no private key", Refusal(new() { ClientCertificate = authority }));
        Assert.Contains("is empty", Refusal(new() { CertificateAuthorities = [] }));
        Assert.Contains("only one", Refusal(new() { ClientCertificate = certificate, CertificateFile = file }));

        string Refusal(KvClientOptions options) =>
            Assert.Throws<KvInvalidArgumentException>(() => KvClient.Create(address, options)).Message;
    }
}
