using System.Text;
using KvStore.Node;
using KvStore.Node.Calls;
using KvStore.Raft;
using KvStore.Simulation.Checks;
using KvStore.Simulation.World;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Locks;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;

namespace KvStore.Simulation.QuorumLoss;

/// <summary>
/// Clients that check the guarantees that must hold even when committed writes are lost. Fencing tokens must increase,
/// and a write with an outdated token must be refused. The keys of a live lease must be kept, and the keys of an
/// expired lease must be deleted. If the group that owns the lease is intact, a deleted key must never reappear.
/// </summary>
internal sealed class QuorumLossClients(VirtualCluster cluster, Findings findings)
{
    private const string LeaseCheck = "lease";
    private const int Locks = 4;
    private static readonly string[] Prefixes = ["a", "h", "p", "x"];
    private static readonly TimeSpan ShortTime = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan LongTime = TimeSpan.FromHours(1);

    private readonly VirtualRandom _random = VirtualRandom.Stream(cluster.Seed, "recovery clients");
    private readonly List<(string Key, GroupId Owner)> _shortLived = [];
    private readonly List<string> _longLived = [];
    private readonly List<ulong> _longLeases = [];
    private ClusterMap _map = null!;
    private IReadOnlyList<GroupId> _corrupt = [];
    private bool _isOver;
    private int _numbers;

    public long Operations { get; private set; }

    private GroupId Home => _map.Resolve(KeyspaceId.System, LockKeys.KeyOf("lock"))!.Group;

    /// <summary>
    /// Grants a long lease in each group, and attaches one key from every group to each lease. This runs before any
    /// node is lost.
    /// </summary>
    public async Task PrepareAsync(ClusterMap map, IReadOnlyList<GroupId> corrupt)
    {
        (_map, _corrupt) = (map, corrupt);
        foreach (var owner in Prefixes.Select(prefix => RangeOf(prefix).Group).Distinct())
        {
            if (await GrantAsync(owner, LongTime) is not { } lease) continue;
            _longLeases.Add(lease);
            foreach (var key in Prefixes.Select(NewKey))
                if (await PutAsync(key, lease, null) is { Status: CommandStatus.Ok }) _longLived.Add(key);
        }
    }

    public Task RunAsync() => Task.WhenAll(
        Enumerable.Range(0, Locks).Select(UseLockAsync).Append(UseLeasesAsync()).Append(WatchKeysAsync()));

    public void Stop() => _isOver = true;

    public async Task FinishAsync()
    {
        await cluster.DelayAsync(ShortTime * 3);
        foreach (var (key, _) in _shortLived)
            if (await ExistsAsync(key) != false) findings.Report(LeaseCheck, $"\"{key}\" has outlived its lease");
        foreach (var key in _longLived)
            if (await ExistsAsync(key) != true) findings.Report(LeaseCheck, $"\"{key}\" of a live lease is gone");
        foreach (var lease in _longLeases)
            await CallAsync(new LeaseId(lease).Owner, new() { RevokeLease = new() { Lease = lease } });
        await cluster.DelayAsync(ShortTime);
        foreach (var key in _longLived)
            if (await ExistsAsync(key) != false) findings.Report(LeaseCheck, $"\"{key}\" has outlived its lease");
        for (var number = 0; number < Locks; number++)
            if (await AcquireAsync($"lock-{number}") is null)
                findings.Report(LockCheck.Had, $"lock-{number} cannot be acquired", SimulationVerdict.Stuck);
    }

    /// <summary>
    /// Repeatedly acquires one lock, and writes with its current and earlier fencing tokens. Each token is used in only
    /// one group.
    /// </summary>
    private async Task UseLockAsync(int number)
    {
        var check = new LockCheck($"lock-{number}", findings);
        var used = new List<(ulong Token, string Key)>();
        while (!_isOver)
        {
            var before = check.Newest;
            var token = await AcquireAsync(check.Lock);
            if (token is not null)
            {
                check.Acquired(before, token.Value);
                used.Add((token.Value, $"{_random.Pick(Prefixes)}-{check.Lock}"));
            }
            await Task.WhenAll(used.Select(async use =>
            {
                var fence = new Fence { Lock = check.Lock, Token = use.Token };
                if (await PutAsync(use.Key, 0, fence) is { Status: CommandStatus.Ok } result)
                    check.Accepted(use.Key, use.Token, check.Newest, result.Revision, $"{_numbers++}");
            }));
            await PauseAsync(600);
            if (token is not null)
                await CallAsync(Home, new() { ReleaseLock = new() { Lock = check.Lock, Token = token.Value } });
        }
        check.Finish();
    }

    private async Task UseLeasesAsync()
    {
        var puts = new List<Task>();
        while (!_isOver)
        {
            puts.Add(PutLeasedAsync());
            await PauseAsync(300);
        }
        await Task.WhenAll(puts);
    }

    private async Task PutLeasedAsync()
    {
        var (key, owner) = (NewKey(_random.Pick(Prefixes)), RangeOf(_random.Pick(Prefixes)).Group);
        if (await GrantAsync(owner, ShortTime) is not { } lease) return;
        var isStored = await PutAsync(key, lease, null) is { Status: CommandStatus.Ok };
        _shortLived.Add((key, isStored ? owner : GroupId.Meta));
    }

    /// <summary>
    /// Polls the keys with short leases, to check that none reappears after it has expired. It skips keys whose put was
    /// not confirmed, which are marked by having the meta group as their owner.
    /// </summary>
    private async Task WatchKeysAsync()
    {
        var gone = new HashSet<string>(StringComparer.Ordinal);
        while (!_isOver)
        {
            var watched = _shortLived.FindAll(each => each.Owner != GroupId.Meta && !_corrupt.Contains(each.Owner));
            foreach (var (key, _) in watched)
            {
                var exists = await ExistsAsync(key);
                if (exists == false) gone.Add(key);
                else if (exists == true && gone.Contains(key))
                    findings.Report(LeaseCheck, $"\"{key}\" was readable again after its lease had expired");
            }
            await PauseAsync(100);
        }
    }

    private async Task<ulong?> AcquireAsync(string name)
    {
        if (await GrantAsync(Home, ShortTime) is not { } lease) return null;
        var acquire = new AcquireLock { Lock = name, Lease = lease, Waiting = LockWaiting.OnlyIfFree };
        return await CallAsync(Home, new() { AcquireLock = acquire }) is { Status: CommandStatus.Ok, Flag: true } held
            ? (ulong)held.Number : null;
    }

    private async Task<ulong?> GrantAsync(GroupId owner, TimeSpan timeToLive) =>
        await CallAsync(owner, new() { GrantLease = new() { TimeToLiveUs = (ulong)timeToLive.TotalMicroseconds } })
            is { Status: CommandStatus.Ok } granted ? (ulong)granted.Number : null;

    private Task<CommandResult?> CallAsync(GroupId group, GroupCommand command) => AskAsync(group, node =>
    {
        var done = new TaskCompletionSource<CommandResult>();
        node.Node.Writes.Propose(group, command, node.Clock.Now + ShortTime, CallRetry.WhenRefused,
            (_, result, error) =>
        {
            if (error is null) done.SetResult(result);
            else done.SetException(new NodeException(error));
        });
        return done.Task;
    });

    private Task<CommandResult?> PutAsync(string key, ulong lease, Fence? fence) =>
        AskAsync(RangeOf(key).Group, async node =>
        {
            var command = VirtualBatch.Put(key, "value");
            (command.Put.Lease, command.Fence) = (lease, fence);
            return (await cluster.Propose(node, RangeOf(key), command))[0];
        });

    private Task<bool?> ExistsAsync(string key) => AskAsync(RangeOf(key).Group, async node =>
    {
        var route = new RangeRoute(RangeOf(key).Id, RangeOf(key).Epoch);
        var query = new GetQuery(route, Encoding.UTF8.GetBytes(key), ReadConsistency.Linearizable, default, null);
        return (await node.Node.Reads.GetAsync(query, CancellationToken.None)).Value is not null;
    });

    /// <summary>
    /// Sends a request to the leader of a group. Returns null if the group has no leader, refuses the request, or does
    /// not answer in time.
    /// </summary>
    private async Task<T?> AskAsync<T>(GroupId group, Func<VirtualNode, Task<T>> request) where T : struct
    {
        // Wait briefly, because the previous response may have arrived in the middle of a worker iteration.
        await cluster.DelayAsync(TimeSpan.FromMicroseconds(100));
        if (cluster.LeaderOf(group) is not { } leader) return null;
        var answer = request(leader);
        if (!answer.IsCompleted) await Task.WhenAny(answer, cluster.DelayAsync(ShortTime));
        if (!answer.IsCompleted || answer.Exception?.InnerException is NodeException) return null;
        Operations++;
        return await answer;
    }

    private Task PauseAsync(int millisecondsMax) =>
        cluster.DelayAsync(TimeSpan.FromMilliseconds(1 + _random.Next(millisecondsMax)));

    private string NewKey(string prefix) => $"{prefix}-lease-{_numbers++}";

    private RangeDescriptor RangeOf(string key) => _map.Resolve(KeyspaceId.Default, Encoding.UTF8.GetBytes(key))!;
}
