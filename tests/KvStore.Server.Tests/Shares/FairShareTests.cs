using System.Net.Security;
using KvStore.Client;
using KvStore.Client.Locks;
using KvStore.Server.Tests.Tls;

namespace KvStore.Server.Tests.Shares;

/// <summary>
/// Tests per-user rate limits on a running node. After one large value, a user stays throttled for longer than any test
/// waits.
/// </summary>
public sealed class FairShareTests(NodeWithTls secured) : IClassFixture<NodeWithTls>
{
    private static readonly byte[] Large = new byte[1_000_000];

    [Theory]
    [InlineData(KvTransport.Session, "reader")]
    [InlineData(KvTransport.Session, "writer")]
    [InlineData(KvTransport.Unary, "reader")]
    [InlineData(KvTransport.Unary, "writer")]
    public async Task Who_has_used_up_a_share_waits_while_others_are_served(KvTransport transport, string role)
    {
        var user = $"{role}{transport}";
        Limit($"{user}=0/500");
        await using var other = await secured.ConnectAsync("other");
        await using var greedy = await secured.ConnectAsync(user, transport);
        await (role == "writer" ? greedy : other).PutAsync("a", Large);
        if (role == "reader") await greedy.GetAsync("a");

        using var giveUp = new CancellationTokenSource();
        var waiting = greedy.GetAsync("a", cancellationToken: giveUp.Token).AsTask();
        await UntilRefusedAsync(user);
        Assert.NotNull(await other.GetAsync("a"));
        await giveUp.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);

        Limit("");
        Assert.NotNull(await greedy.GetAsync("a"));
    }

    [Fact]
    public async Task A_lock_is_given_back_without_a_share()
    {
        await using var holder = await secured.ConnectAsync("holder");
        await using var other = await secured.ConnectAsync("other");
        var held = await holder.Locks.AcquireAsync("job", new KvLockOptions { TimeToLive = TimeSpan.FromHours(1) });
        Limit("holder=0/500");
        await holder.PutAsync("a", Large);
        await Assert.ThrowsAsync<KvResourceExhaustedException>(() => holder.Leases.GrantAsync(TimeSpan.FromHours(1)));
        await held.DisposeAsync();
        await using var next = await other.Locks.AcquireAsync("job").WaitAsync(Patiently.Limit);
    }

    private void Limit(string shares) =>
        secured.Node.Server.Change(secured.Node.Options with { SharesOfUsers = shares });

    private async Task UntilRefusedAsync(string user)
    {
        using var http = new HttpClient(new SocketsHttpHandler
        {
            SslOptions = new SslClientAuthenticationOptions
            {
                RemoteCertificateValidationCallback = (_, _, _, _) => true,
            },
        });
        var metrics = new Uri($"https://{secured.Node.Options.HttpAddress}/metrics");
        await Patiently.UntilAsync(async () => (await http.GetStringAsync(metrics))
            .Contains($"kvstore_share_refusals_total{{user=\"{user}\"}}", StringComparison.Ordinal), "it is refused");
    }
}
