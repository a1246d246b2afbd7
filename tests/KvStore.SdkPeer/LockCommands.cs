using System.Reflection;
using KvStore.Client;
using KvStore.Client.Elections;
using KvStore.Client.Leases;
using KvStore.Client.Locks;
using KvStore.Client.Recipes;

namespace KvStore.SdkPeer;

/// <summary>The commands for leases, locks and elections.</summary>
internal sealed class LockCommands(Connection connection)
{
    private IAsyncEnumerator<KvLeader?>? _leaders;

    private KvClient Client => connection.Client;

    public static KvLockOptions OptionsOf(double ttl, double? wait) =>
        new() { TimeToLive = TimeSpan.FromSeconds(ttl), Wait = Connection.Seconds(wait) };

    public async Task<string> LeaseAsync(string name, double ttl = Connection.LongTtl) =>
        connection.Hold(name, await Client.Leases.GrantAsync(TimeSpan.FromSeconds(ttl))).Id.ToString();

    public async Task<string> LeaseNearAsync(string key) => connection.Hold(key,
        await Client.Leases.GrantAsync(TimeSpan.FromSeconds(Connection.LongTtl), new() { NearKey = key }))
        .Id.ToString();

    public async Task<KvFence> LockAsync(string name, double ttl = Connection.LongTtl, double? wait = null) =>
        connection.Hold(name, await Client.Locks.AcquireAsync(name, OptionsOf(ttl, wait), connection.Cancelled)).Fence;

    public async Task<KvFence> CampaignAsync(string name, double ttl = Connection.LongTtl) =>
        connection.Hold(name, await Client.Elections.CampaignAsync(name, "first", OptionsOf(ttl, wait: null))).Fence;

    public Task ProclaimAsync(string name, string value) => connection.Held<KvLeadership>(name).ProclaimAsync(value);

    public async Task<string?> NextLeaderAsync(string name)
    {
        _leaders ??= Client.Elections.ObserveAsync(name).GetAsyncEnumerator();
        return await _leaders.MoveNextAsync() ? _leaders.Current?.Value.ToString() : null;
    }

    /// <summary>Advances the boot clock of all leases in this process, but no timer, as a sleep does.</summary>
    public static void SleepMachine(double seconds)
    {
        var type = typeof(KvClient).Assembly.GetType("KvStore.Client.Internal.Leases.LeaseClock", throwOnError: true)!;
        var clock = type.GetField("Real", BindingFlags.NonPublic | BindingFlags.Static)!.GetValue(null);
        var field = type.GetField("_nanoseconds", BindingFlags.NonPublic | BindingFlags.Instance)!;
        var read = (Func<long>)field.GetValue(clock)!;
        field.SetValue(clock, () => read() + (long)(seconds * 1e9));
    }

    /// <summary>Returns whether a listener on a lock learns of its loss within 20 s of a sleep.</summary>
    public bool NoticesSleep(string name, double seconds)
    {
        var lost = connection.Held<KvLock>(name).Lost;
        SleepMachine(seconds);
        return lost.WaitHandle.WaitOne(TimeSpan.FromSeconds(20));
    }

    public bool Lost(string name) => (connection.Held<object>(name) switch
    {
        KvLease lease => lease.Lost,
        KvLock held => held.Lost,
        KvLeadership leadership => leadership.Lost,
        var job => ((KvWorkItem)job).Lost,
    }).IsCancellationRequested;
}
