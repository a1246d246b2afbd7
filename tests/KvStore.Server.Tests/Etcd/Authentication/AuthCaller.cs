using Grpc.Core;
using Grpc.Core.Interceptors;
using KvStore.Etcd;
using KvStore.Etcd.V3;
using KvStore.Server.Tests.Etcd.Data;
using static KvStore.Server.Tests.Etcd.Data.EtcdCaller;
using Lock = KvStore.Etcd.V3.Locking.Lock;

namespace KvStore.Server.Tests.Etcd.Authentication;

/// <summary>An etcd client that sends one token, or none. Each user's password is the name followed by "-pw".</summary>
internal sealed class AuthCaller(CallInvoker connection, string token = "")
{
    public string Token => token;

    public CallInvoker Invoker { get; } = token.Length == 0 ? connection : connection.Intercept(headers =>
    {
        headers.Add("token", token);
        return headers;
    });

    public Auth.AuthClient Auth => new(Invoker);

    public Lock.LockClient Locks => new(Invoker);

    public EtcdCaller Data => new(Invoker);

    public static async Task RefusedAsync(EtcdError expected, Task call)
    {
        var status = (await Assert.ThrowsAsync<RpcException>(() => call)).Status;
        Assert.Equal((expected.Status.StatusCode, expected.Status.Detail), (status.StatusCode, status.Detail));
    }

    /// <summary>Waits for an error, because a change takes a moment to reach the other nodes.</summary>
    public static Task UntilRefusedAsync(EtcdError expected, Func<Task> call) => Patiently.UntilAsync(
        async () => await Record.ExceptionAsync(call) is RpcException e && expected.Matches(e), expected.Status.Detail);

    public async Task<AuthCaller> SignInAsync(string name, string? password = null) => new(connection,
        (await Auth.AuthenticateAsync(new() { Name = name, Password = password ?? $"{name}-pw" })).Token);

    /// <summary>
    /// Adds the users "root", "ann" and "bob", and enables etcd authentication. Ann may use the keys under "ann/", and
    /// Bob the keys under "bob/".
    /// </summary>
    public async Task EnableAsync()
    {
        foreach (var name in (string[])["root", "ann", "bob"])
        {
            await Auth.RoleAddAsync(new() { Name = name });
            await Auth.UserAddAsync(new() { Name = name, Password = $"{name}-pw" });
            await Auth.UserGrantRoleAsync(new() { User = name, Role = name });
            await Auth.RoleGrantPermissionAsync(new()
            {
                Name = name,
                Perm = new()
                {
                    PermType = Permission.Types.Type.Readwrite, Key = Folder(name).Key,
                    RangeEnd = Folder(name).RangeEnd,
                },
            });
        }
        await Auth.AuthEnableAsync(new());
    }

    /// <summary>Checks keys, watches, leases and locks after <see cref="EnableAsync"/>.</summary>
    public async Task CheckPermissionsAsync()
    {
        var (root, ann, bob) = (await SignInAsync("root"), await SignInAsync("ann"), await SignInAsync("bob"));
        var forged = new AuthCaller(connection, ann.Token[..^12] + bob.Token[^12..]);
        using var watches = ann.Data.Watch();
        Assert.False((await watches.CreateAsync(EtcdWatchCall.Of(Folder("ann")))).Canceled);
        Assert.Contains("permission denied", (await watches.CreateAsync(EtcdWatchCall.Of(Folder("bob")))).CancelReason,
            StringComparison.Ordinal);
        var lease = (await ann.Data.GrantAsync()).ID;
        await ann.Data.PutAsync("ann/key", lease: lease);
        await root.Data.PutAsync("bob/secret", lease: lease);
        Assert.Equal(Bytes("ann/key"), Assert.Single(await watches.EventsAsync(1)).Kv.Key);
        Assert.Equal([Bytes("ann/key")], (await ann.Data.TimeToLiveAsync(lease)).Keys);
        Assert.Equal([(lease, 3600)], await ann.Data.KeepAliveAsync(lease));
        Assert.Contains((await bob.Data.Leases.LeaseLeasesAsync(new())).Leases, each => each.ID == lease);
        var shared = (await ann.Data.GrantAsync()).ID;
        await bob.Data.PutAsync("bob/shared", lease: shared);
        await ann.CheckCannotAttachAsync("ann/intruder", shared);
        await bob.Data.PutAsync("bob/second", lease: shared);
        await RefusedAsync(EtcdError.LeaseNotFound, bob.Data.PutAsync("bob/key", lease: 404));
        Assert.Equal([(shared, 3600)], await bob.Data.KeepAliveAsync(shared));
        await bob.Data.RevokeAsync(shared);
        var held = await bob.Locks.LockAsync(new() { Name = Bytes("bob/lock") });

        foreach (var (caller, error) in new[]
        {
            (this, EtcdError.UserNameEmpty), (forged, EtcdError.InvalidAuthToken), (bob, EtcdError.PermissionDenied),
        })
        {
            await RefusedAsync(error, caller.Data.PutAsync("ann/key"));
            await RefusedAsync(error, caller.Data.PutAsync("bob/key", lease: lease));
            await RefusedAsync(error, caller.Data.RangeAsync(Folder("ann")));
            await RefusedAsync(error, caller.Data.TxnAsync(Get(Key("ann/key"))));
            await RefusedAsync(error, caller.Data.TxnAsync(Put("bob/key"), Get(Key("ann/key"))));
            using var refused = caller.Data.Watch();
            Assert.Equal($"rpc error: code = {error.Status.StatusCode} desc = {error.Status.Detail}",
                (await refused.CreateAsync(EtcdWatchCall.Of(Folder("ann")))).CancelReason);
            await RefusedAsync(error, caller.Data.CompactAsync(2));
            await RefusedAsync(error, caller.Data.KeepAliveAsync(lease));
            await RefusedAsync(error, caller.Data.RevokeAsync(lease));
            await RefusedAsync(error, caller.Locks.LockAsync(new() { Name = Bytes("ann/lock") }).ResponseAsync);
            await RefusedAsync(error, caller.Data.Maintenance.HashKVAsync(new()).ResponseAsync);
            using var snapshot = caller.Data.Maintenance.Snapshot(new());
            await RefusedAsync(error, snapshot.ResponseStream.MoveNext());
            await RefusedAsync(error, caller.Auth.AuthDisableAsync(new()).ResponseAsync);
            await RefusedAsync(error, caller.Auth.UserListAsync(new()).ResponseAsync);
            await RefusedAsync(error,
                caller.Auth.UserGrantRoleAsync(new() { User = "bob", Role = "root" }).ResponseAsync);
        }
        await RefusedAsync(EtcdError.UserNameEmpty, Data.GrantAsync());
        await RefusedAsync(EtcdError.UserNameEmpty, Data.TimeToLiveAsync(lease));
        await RefusedAsync(EtcdError.UserNameEmpty, Data.Leases.LeaseLeasesAsync(new()).ResponseAsync);
        await RefusedAsync(EtcdError.PermissionDenied, ann.Locks.UnlockAsync(new() { Key = held.Key }).ResponseAsync);
        await RefusedAsync(EtcdError.PermissionDenied,
            root.Data.Maintenance.MoveLeaderAsync(new() { TargetID = 1 }).ResponseAsync);
        await RefusedAsync(EtcdError.PermissionDenied,
            new Cluster.ClusterClient(root.Invoker).MemberRemoveAsync(new() { ID = 2 }).ResponseAsync);
        var alarm = new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Activate, Alarm = AlarmType.Nospace };
        await RefusedAsync(EtcdError.PermissionDenied, ann.Data.Maintenance.AlarmAsync(alarm).ResponseAsync);
        await root.Data.Maintenance.DefragmentAsync(new());
        using (var saved = root.Data.Maintenance.Snapshot(new()))
            Assert.Equal(["3.6.0"],
                await saved.ResponseStream.ReadAllAsync().Select(part => part.Version).Distinct().ToListAsync());
        await root.Data.RevokeAsync(lease);
        await watches.EventsAsync(1);

        await root.Auth.UserRevokeRoleAsync(new() { Name = "ann", Role = "ann" });
        Assert.Contains("permission denied", (await watches.NextAsync()).CancelReason, StringComparison.Ordinal);
        await root.Auth.UserChangePasswordAsync(new() { Name = "bob", Password = "bob-pw" });
        await UntilRefusedAsync(EtcdError.InvalidAuthToken, () => bob.Data.PutAsync("bob/key"));
    }

    /// <summary>
    /// Tries every way to attach a key that the caller may write to a lease that holds another user's keys.
    /// </summary>
    private async Task CheckCannotAttachAsync(string key, long lease)
    {
        var put = new PutRequest { Key = Bytes(key), Lease = lease };
        var nested = new RequestOp { RequestTxn = new() { Failure = { new RequestOp { RequestPut = put } } } };
        Task[] calls =
        [
            Data.PutAsync(put), Data.PutAsync(new PutRequest(put) { PrevKv = true }), Data.TxnAsync(nested),
            Locks.LockAsync(new() { Name = put.Key, Lease = lease }).ResponseAsync,
        ];
        foreach (var call in calls) await RefusedAsync(EtcdError.PermissionDenied, call);
    }
}
