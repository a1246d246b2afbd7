using KvStore.Client;
using KvStore.Client.Locks;
using KvStore.Jepsen.Workloads.Indexes;
using KvStore.Linearizability.Indexes;

namespace KvStore.Metamorphic.Commands;

/// <summary>
/// The commands for a keyspace that has <see cref="ModelIndex.Logins"/>, and in turn has its own locks and shares them.
/// Both runs could lose one of these options, so each result is also compared with a model.
/// </summary>
internal static class TenantCommands
{
    private const string Tenant = "tenant", LockName = "billing";

    private static ModelIndex Logins => ModelIndex.Logins;

    public static async Task<string> CreateTenantAsync(Step step)
    {
        step.Client.TenantOwnsLocks = !step.Client.TenantOwnsLocks;
        var created = await step.Sdk.Keyspaces.CreateAsync(Tenant, new() { OwnLocks = step.Client.TenantOwnsLocks });
        await step.Sdk.Keyspace(Tenant).Indexes.CreateAsync(Logins.On(""));
        return $"own locks: {created.OwnLocks}";
    }

    public static async Task<string> RecreateTenantAsync(Step step)
    {
        await step.Client.Time.SettleAsync();
        await step.Sdk.Keyspaces.DropAsync(Tenant);
        return await CreateTenantAsync(step);
    }

    public static async Task<string> AcquireTenantLockAsync(Step step)
    {
        var options = new KvLockOptions { TimeToLive = Schedule.AfterTheRun, Renewal = KvLockRenewal.None };
        await using var shared = await step.Sdk.Locks.TryAcquireAsync(LockName, options);
        await using var own = await step.Sdk.WithKeyspace(Tenant).Locks.TryAcquireAsync(LockName, options);
        var (actual, expected) = (own?.Fence.Lock, step.Client.TenantOwnsLocks ? $"{LockName}@{Tenant}" : null);
        return actual == expected ? actual ?? "busy"
            : throw new ViolationException($"the tenant got the lock '{actual}' instead of '{expected}'");
    }

    public static async Task<string> PutLoginAsync(Step step)
    {
        var (keyspace, key) = (step.Sdk.Keyspace(Tenant), step.Unit() + "0");
        var records = await keyspace.ReadRecordsAsync("");
        var document = records[key] = step.Record(ModelDocuments.Draw(step.Next, step.Number, [Logins]));
        try
        {
            if (!await IndexCommands.ExpectAsync(Logins.FindDuplicate(records), PutAsync())) return "duplicate";
            return Logins.Refuses(document) ? throw new ViolationException($"{document} was accepted") : "stored";
        }
        catch (KvException e) when (e.Reason == KvErrorReason.NotIndexable)
        {
            return Logins.Refuses(document) ? "incomplete" : throw new ViolationException(e.Message);
        }

        async Task PutAsync() => await keyspace.PutAsync(key, (KvBytes)document);
    }

    public static Task<string> QueryLoginsAsync(Step step) => IndexCommands.CompareAsync(step.Sdk.Keyspace(Tenant),
        Logins.On(""), step.Record(ModelQuery.Draw(step.Next, Logins)), step.OneOf(1, 100));
}
