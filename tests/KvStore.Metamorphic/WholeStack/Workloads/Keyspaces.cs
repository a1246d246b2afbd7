using KvStore.Client;
using KvStore.Metamorphic.WholeStack.World;

namespace KvStore.Metamorphic.WholeStack.Workloads;

/// <summary>
/// Creates, fills and drops keyspaces. A keyspace must inherit neither the keys nor the lock scope of an earlier
/// namesake, whichever client uses it.
/// </summary>
internal sealed class Keyspaces(StackWorld world) : Workload(world)
{
    /// <summary>How long a drop waits for a continuous backup to save the keyspace's last changes.</summary>
    private static readonly TimeSpan BackupTimeout = TimeSpan.FromSeconds(30);

    private readonly Dictionary<Caller, string> _names = [];
    /// <summary>The keyspaces whose drop has been requested, and may take effect at any time.</summary>
    private readonly HashSet<ulong> _doomed = [];
    /// <summary>The names that may be in use, with whether their keyspace may be in the middle of a drop.</summary>
    private readonly Dictionary<string, bool> _mayBeDropping = [];
    /// <summary>This client only takes locks, so it rarely has a reason to refresh its cluster map.</summary>
    private Caller? _tenant;

    public override Task PrepareAsync(Caller caller)
    {
        _names[caller] = $"tenant-{_names.Count}";
        _tenant ??= new Caller(World, World.Connect(World.Primary), "the tenant", ProgressCheck.CallBound);
        return Task.CompletedTask;
    }

    public override async Task StepAsync(Caller caller)
    {
        await World.PassUpToAsync(3);
        var (client, name) = (caller.Client, _names[caller]);
        var options = new KvKeyspaceOptions { IfNotExists = true, OwnLocks = World.Random.Chance(50) };
        // An unfinished drop keeps the name, and an existing keyspace may have another lock scope.
        var mayConflict = _mayBeDropping.ContainsKey(name);
        _mayBeDropping.TryAdd(name, false);
        if (await caller.TryAsync($"create {name}", () => client.Keyspaces.CreateAsync(name, options),
            error => mayConflict && error is KvPreconditionFailedException) is not { IsDone: true, Value: var created })
            return;
        if (!_doomed.Contains(created.Id)) await LockAsync(World.Random.Chance(25) ? caller : _tenant!, created);
        var (keys, key) = (client.Keyspace(name), $"key-{World.Now.Ticks}");
        // A session that is older than the keyspace cannot tell whether an unanswered attempt has reached a namesake.
        var put = await caller.TryAsync($"put in {name}", () => keys.PutAsync(key, "1").AsTask(),
            error => (error is KvNotFoundException && _doomed.Contains(created.Id))
                || error is KvSessionExpiredException { OutcomeUnknown: true });
        await World.PassUpToAsync(2);
        if (World.Random.Chance(40)) return;
        _doomed.Add(created.Id);
        _mayBeDropping[name] = true;
        var drop = await caller.Allowing(BackupTimeout)
            .DoAsync($"drop {name}", () => client.Keyspaces.DropAsync(created));
        if (!drop.IsDone) return;
        _mayBeDropping.Remove(name);
        var read = await caller.TryAsync($"get in {name}", () => keys.GetAsync(key).AsTask(),
            error => error is KvNotFoundException);
        Require(!put.IsDone || read.Value is null, () => $"{key} is readable after the drop of {name}");
    }

    public override Task FinishAsync(KvClient client) => _tenant!.Client.DisposeAsync().AsTask();

    private async Task LockAsync(Caller caller, KvKeyspaceInfo keyspace)
    {
        var (name, locks) = (keyspace.Name, caller.Client.WithKeyspace(keyspace.Name).Locks);
        var loss = new LeaseLoss(World, new Client.Locks.KvLockOptions().TimeToLive);
        if (await caller.TryAsync($"acquire in {name}", () => locks.TryAcquireAsync(name), loss.IsReported)
            is not { Value: { } held })
            return;
        Require(held.Fence.Lock == (keyspace.OwnLocks ? $"{name}@{name}" : name),
            () => $"a lock of {name} with OwnLocks={keyspace.OwnLocks} has the name {held.Fence.Lock}");
        await caller.DoAsync("release", () => held.AbandonAsync());
    }
}
