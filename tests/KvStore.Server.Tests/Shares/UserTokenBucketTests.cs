using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.Server.Access;
using KvStore.Server.Configuration;
using KvStore.Server.RateLimits;

namespace KvStore.Server.Tests.Shares;

public sealed class UserTokenBucketTests
{
    private readonly Clock _clock = new();

    [Theory]
    [InlineData(100, 0)]
    [InlineData(0, 1000)]
    public void Callers_who_follow_the_hint_get_the_share_and_each_a_part_of_it(int operations, int bytes)
    {
        var account = new UserTokenBucket("app", new UserRateLimit(operations, bytes), _clock);
        var (due, served) = (new MonotonicTime[20], new int[20]);
        for (var step = 0; step < 10_000; step++, _clock.Now += TimeSpan.FromMilliseconds(1))
        {
            foreach (var caller in Enumerable.Range(0, due.Length).Where(each => due[each] <= _clock.Now))
            {
                if (account.TryTake(1, 10) is { } refusal) due[caller] = _clock.Now + refusal.RetryAfter;
                else served[caller]++;
            }
        }

        // The total is the quota for ten seconds plus an initial burst of one second.
        Assert.InRange(served.Sum(), 1099, 1101);
        Assert.All(served, count => Assert.InRange(count, 50, 60));
    }

    [Fact]
    public void A_call_beyond_the_share_is_served_and_paid_off()
    {
        var account = new UserTokenBucket("app", new UserRateLimit(0, 1000), _clock);
        _clock.Now += TimeSpan.FromDays(1);
        Assert.Null(account.TryTake(1, 5000));
        var refusal = account.TryTake(1, 1)!;
        Assert.Equal("user app has exceeded the rate limit of 1000 bytes per second on this node; retry later",
            refusal.Message);
        Assert.Equal(TimeSpan.FromSeconds(4), refusal.RetryAfter);
        _clock.Now += refusal.RetryAfter;
        Assert.Null(account.TryTake(1, 1));
    }

    [Fact]
    public void Only_a_users_own_calls_about_keys_are_refused()
    {
        var limiter = new UserRateLimiter(_clock);
        limiter.Change(new KvStoreServerOptions { ShareOperationsPerSecond = 1 });
        var app = new Caller(CallerKind.Certificate, "app", "");
        var batch = new AccessRequest("/kvstore.v1.Kv/Session", Scope.Keys) { Operations = 10 };
        Assert.Null(limiter.Admit(app, batch));
        Assert.NotNull(limiter.Admit(app with { Kind = CallerKind.Token }, batch));
        Assert.Null(limiter.Admit(app with { Name = "web" }, batch));
        Assert.Null(limiter.Admit(app with { IsForwarded = true }, batch));
        Assert.Null(limiter.Admit(app, new AccessRequest("/kvstore.v1.Members/Drain", Scope.Cluster)));
    }

    [Fact]
    public void The_users_of_an_etcd_keyspace_share_one_rate_limit()
    {
        var limiter = new UserRateLimiter(_clock);
        limiter.Change(new KvStoreServerOptions { ShareOperationsPerSecond = 1, SharesOfUsers = "free/*=0/0" });
        var puts = new AccessRequest("/kvstore.v1.Kv/Transaction", Scope.Keys) { Operations = 10 };
        Assert.Null(limiter.Admit(User("blue", "root"), puts));
        Assert.NotNull(limiter.Admit(User("blue", "new"), puts));
        foreach (var keyspace in (string[])["green", "free", "free"])
            Assert.Null(limiter.Admit(User(keyspace, "root"), puts));

        static Caller User(string keyspace, string name) =>
            new(CallerKind.EtcdUser, $"{keyspace}/{name}", "") { Keyspace = keyspace, EtcdName = name };
    }

    [Theory]
    [InlineData("--SharesOfUsers=app=5", UserRateLimit.Expected)]
    [InlineData("--SharesOfUsers=app=5/", UserRateLimit.Expected)]
    [InlineData("--SharesOfUsers=app=5/-1", UserRateLimit.Expected)]
    [InlineData("--SharesOfUsers=app=5/1,app=6/1", UserRateLimit.Expected)]
    [InlineData("--SharesOfUsers=app=5/1MiB", "requires Tls = required")]
    [InlineData("--ShareBytesPerSecond=1MiB", "requires Tls = required")]
    [InlineData("--AuditPrefixes=app/", "requires AuditDirectory")]
    public void A_setting_that_could_not_work_is_refused(string setting, string why) =>
        Assert.Contains(why, Assert.Throws<ConfigurationException>(
                () => KvStoreServerOptionsReader.Read([setting], new Dictionary<string, string>())).Message,
            StringComparison.Ordinal);

    private sealed class Clock : ITimeSource
    {
        public MonotonicTime Now { get; set; }
    }
}
