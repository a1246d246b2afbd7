using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Client;
using KvStore.Client.History;
using KvStore.Protocol.V1;

namespace KvStore.Server.Tests.EndToEnd.LongRunning;

/// <summary>
/// Tests that two clients, one with a password and one with a certificate, keep working across several lifetimes of
/// client sessions, sign-in tokens, leases, history and certificates. A retention hold must also keep history beyond
/// the normal retention time.
/// </summary>
public sealed class AgeingTests : IAsyncLifetime
{
    private const int Generations = 3;
    /// <summary>
    /// The time by which a test ages the cluster. It exceeds the one-hour lifetime of tokens, certificates, history and
    /// the tests' leases.
    /// </summary>
    private static readonly TimeSpan Generation = TimeSpan.FromMinutes(63);
    private static readonly KvHistoryHold Hold = new("ageing", Log: 1, Run: 1);
    private readonly AgeingCluster _cluster = new();

    public Task InitializeAsync() => _cluster.StartAsync();

    public async Task DisposeAsync() => await _cluster.DisposeAsync();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Category", "Long")]
    public async Task Writes_watches_locks_and_retention_holds_outlive_every_timer(bool isBusy)
    {
        // A client session expires after ten minutes without a write. A busy client writes every 9 minutes and keeps
        // its session. An idle client only renews its lease, every 21 minutes.
        var step = TimeSpan.FromMinutes(isBusy ? 9 : 21);
        await using var plain = await AgeingClient.StartAsync(_cluster.CreateClient(password: null), "a");
        await using var held = await AgeingClient.StartAsync(_cluster.CreateClient(AgeingCluster.Password), "u");
        var observer = _cluster.CreateClient(password: null);
        var range = (await observer.Cluster.MapAsync()).Ranges.Last(each => each.Keyspace == "default");
        var history = held.Client.Cluster.History;
        var saved = await history.BeginAsync(range, Hold);
        var unsaved = new List<ulong>();
        var oldest = await WriteAsync();

        for (var generation = 0; generation < Generations; generation++)
        {
            var expiring = _cluster.DialWithExpiringCertificate();
            var unconnected = _cluster.CreateClient(password: null);
            var (token, lease) = await SignInAndGrantAsync(_cluster.DialWithExpiringCertificate());
            var newest = await WriteAsync();
            for (var passed = TimeSpan.Zero; passed < Generation; passed += step) await StepAsync();
            // The leader knows the age of revisions only from periodic samples, so the compaction may need a few more
            // clock steps.
            await Patiently.UntilAsync(async () =>
            {
                if (await IsCompactedAsync(observer, oldest)) return true;
                await StepAsync();
                return false;
            }, "the history has expired");
            oldest = newest;
            await AssertExpiredAsync(expiring, token, lease);
            // Open connections outlive their certificate, so only a new connection shows that the SDK has loaded the
            // renewed certificate.
            Assert.NotNull(await unconnected.GetAsync("a"));

            await WriteAsync();
            var reached = await history.AdvanceAsync(range, Hold, saved);
            var changes = await history.ReadAsync(range, saved.Revision, reached.Revision).ToListAsync();
            Assert.Equal(unsaved, changes.Select(change => change.Entry.ModRevision));
            (saved, unsaved) = (reached, []);
        }

        async Task<ulong> WriteAsync()
        {
            unsaved.Add(await held.WriteAsync());
            return await plain.WriteAsync();
        }

        async Task StepAsync()
        {
            _cluster.Advance(step);
            await Task.WhenAll(plain.RenewedAsync(), held.RenewedAsync());
            if (isBusy) await WriteAsync();
        }
    }

    private static async Task<(string Token, ulong Lease)> SignInAndGrantAsync(GrpcChannel channel)
    {
        var signIn = new SignInRequest { Name = "root", Password = AgeingCluster.Password };
        var grant = new LeaseGrantRequest { TtlMs = 3_600_000, NearKey = ByteString.CopyFromUtf8("a") };
        return ((await new Users.UsersClient(channel).SignInAsync(signIn)).Token,
            (await new Lease.LeaseClient(channel).GrantAsync(grant)).Lease);
    }

    /// <summary>
    /// Verifies that <see cref="Generation"/> is long enough: anything that was not renewed in that time is refused.
    /// </summary>
    private async Task AssertExpiredAsync(GrpcChannel expiring, string token, ulong lease)
    {
        await Assert.ThrowsAsync<RpcException>(
            () => new Cluster.ClusterClient(expiring).GetMapAsync(new GetMapRequest()).ResponseAsync);
        var leases = new Lease.LeaseClient(_cluster.DialWithExpiringCertificate());
        var request = new LeaseTimeToLiveRequest { Lease = lease };
        Assert.Equal(ErrorCode.LeaseNotFound, await RefusalAsync([]));
        Assert.Equal(ErrorCode.TokenExpired, await RefusalAsync(new() { { "authorization", $"Bearer {token}" } }));

        async Task<ErrorCode> RefusalAsync(Metadata headers)
        {
            var refused =
                await Assert.ThrowsAsync<RpcException>(() => leases.TimeToLiveAsync(request, headers).ResponseAsync);
            return Error.Parser.ParseFrom(refused.Trailers.GetValueBytes("kvstore-error-bin")).Code;
        }
    }

    private static async Task<bool> IsCompactedAsync(KvClient client, ulong revision)
    {
        try
        {
            await client.GetAsync("a", new KvReadOptions { Revision = revision });
            return false;
        }
        catch (KvCompactedException)
        {
            return true;
        }
    }
}
