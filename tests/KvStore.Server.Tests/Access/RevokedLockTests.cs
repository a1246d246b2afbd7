using Google.Protobuf;
using Grpc.Core;
using KvStore.Client;
using KvStore.Client.Locks;
using KvStore.Client.Users;
using KvStore.Protocol.V1;
using KvStore.Protocol.V1.Locking;
using Lock = KvStore.Protocol.V1.Locking.Lock;

namespace KvStore.Server.Tests.Access;

/// <summary>
/// Tests that a lease cannot be renewed while it holds or waits for a lock for which its user has lost write
/// permission.
/// </summary>
public sealed class RevokedLockTests(UserCluster cluster) : IClassFixture<UserCluster>
{
    private static readonly TimeSpan TimeToLive = TimeSpan.FromHours(1);

    [Fact]
    public async Task The_holder_is_warned_and_the_lock_stays_until_its_lease_expires()
    {
        var clock = new ClientClock();
        var app = cluster.Connect(await AddAsync("sdk"), options => options.TimeProvider = clock);
        var held = await app.Locks.AcquireAsync("sdk/job", new KvLockOptions { TimeToLive = TimeToLive });
        await cluster.Root.Roles.RevokeAsync("sdk", LocksOf("sdk"));
        await UntilDeniedAsync("sdk", "sdk/job");

        // The next renewal is due, and the lease is far from its deadline.
        clock.Advance(TimeToLive / 2);
        await Patiently.FiredAsync(held.Lost);
        var holder = (await cluster.Root.Locks.DescribeAsync("sdk/job")).Holder!;
        await Assert.ThrowsAsync<KvPermissionDeniedException>(() => app.Leases.KeepAliveAsync(holder.Lease));
        await Assert.ThrowsAsync<KvLeaseLostException>(() => held.DisposeAsync().AsTask());
    }

    [Theory]
    [InlineData("permission")]
    [InlineData("membership")]
    [InlineData("role")]
    [InlineData("user")]
    [Trait("Category", "Long")]
    public async Task No_node_renews_the_lease_of_a_holder_leader_or_waiter_after_the_removal_of_its(string removed)
    {
        var (user, role) = (removed, $"{removed}-locks");
        var certificate = await cluster.AddAsync(user, UserCluster.On("app/"), LocksOf("kept"));
        await cluster.Root.Roles.AddAsync(role);
        await cluster.Root.Roles.GrantAsync(role, LocksOf(user));
        await cluster.Root.Users.GrantAsync(user, role);
        var app = cluster.Dial(certificate);
        var (holder, waiter) = (await ClaimAsync(app, $"{user}/job"), await ClaimAsync(app, $"{user}/job"));
        var leader = await GrantAsync(app, $"{user}/election");
        await new Election.ElectionClient(app).CampaignAsync(new() { Name = $"{user}/election", Lease = leader });
        var kept = await ClaimAsync(app, $"kept/{user}");
        ulong[] refused = [holder, waiter, leader], all = [.. refused, kept];
        Assert.Equal(all.Order(), (await RenewAsync(app, all)).Renewed.Order());

        await (removed switch
        {
            "permission" => cluster.Root.Roles.RevokeAsync(role, LocksOf(user)),
            "membership" => cluster.Root.Users.RevokeAsync(user, role),
            "role" => cluster.Root.Roles.DeleteAsync(role),
            _ => cluster.Root.Users.DeleteAsync(user),
        });
        await UntilDeniedAsync(user, $"{user}/job");

        // Try both nodes, because only one of them has a replica of the lock's group. Try root as well, because even an
        // administrator must not be able to renew these leases.
        foreach (var node in (int[])[0, 1])
        foreach (var caller in removed == "user" ? ["root"] : (string[])["root", user])
        {
            var response = await RenewAsync(cluster.Dial(cluster.Authority.MakeClient(caller), node), all);
            Assert.Equal(ErrorCode.PermissionDenied, response.Error?.Code);
            Assert.Equal((removed == "user" ? all : refused).Order(), response.Ended.Order());
            Assert.Equal(removed == "user" ? [] : [kept], response.Renewed.ToArray());
        }
    }

    [Fact]
    public async Task A_lease_that_no_user_granted_needs_the_permission_of_the_user_who_renews_it()
    {
        var lease = await ClaimAsync(cluster.Dial(cluster.Homes[0].Options.TlsCertificateFile), "early/job");
        Assert.Single((await RenewAsync(cluster.Dial(await AddAsync("early")), [lease])).Renewed);
        Assert.Single((await RenewAsync(cluster.Dial(await AddAsync("late")), [lease])).Ended);
    }

    [Fact]
    public async Task A_lock_cannot_be_claimed_with_the_lease_of_a_user_without_the_permission()
    {
        var granter = cluster.Dial(await AddAsync("granter"));
        var claim = new AcquireLockRequest { Name = "claimer/job", Lease = await GrantAsync(granter, "claimer/job") };
        var claimer = await AddAsync("claimer");
        foreach (var (node, method) in ((int, string)[])[(0, "Lock/Acquire"), (1, "Election/Campaign")])
            Assert.Equal(ErrorCode.PermissionDenied,
                (await AnyCall.MakeAsync(cluster.Dial(claimer, node), method, claim)).Code);

        await cluster.Root.Roles.GrantAsync("granter", LocksOf("claimer"));
        Assert.True((await new Lock.LockClient(cluster.Dial(claimer)).AcquireAsync(claim)).Acquired);
    }

    private static KvPermission LocksOf(string user) => KvPermission.OnLocks(KvAccess.Write, $"{user}/");

    private Task<string> AddAsync(string user) => cluster.AddAsync(user, UserCluster.On("app/"), LocksOf(user));

    /// <summary>Waits until both nodes know that the user may not write the lock.</summary>
    private async Task UntilDeniedAsync(string user, string name)
    {
        foreach (var node in (int[])[0, 1])
        {
            var caller = cluster.Dial(cluster.Authority.MakeClient(user), node);
            var withdrawal = new WithdrawClaimRequest { Name = name, Lease = 1 };
            await Patiently.UntilAsync(async () => (await AnyCall.MakeAsync(caller, "Lock/Withdraw", withdrawal)).Code
                is ErrorCode.PermissionDenied or ErrorCode.Unauthenticated, "the permission is revoked");
        }
    }

    private static async Task<ulong> GrantAsync(CallInvoker node, string name) =>
        (await new Lease.LeaseClient(node).GrantAsync(new LeaseGrantRequest
        {
            TtlMs = (ulong)TimeToLive.TotalMilliseconds, Keyspace = "system",
            NearKey = ByteString.CopyFromUtf8($"lock/{name}"),
        })).Lease;

    /// <summary>Returns a new lease that holds the lock or waits for it.</summary>
    private static async Task<ulong> ClaimAsync(CallInvoker node, string name)
    {
        var (lease, locks) = (await GrantAsync(node, name), new Lock.LockClient(node));
        await locks.AcquireAsync(new() { Name = name, Lease = lease, WaitMs = 1, WaitEnd = WaitEnd.KeepPlace });
        // The first request may time out before it is applied. A request without WaitMs returns only after it has been
        // applied, so this second request ensures that the first has been applied too.
        await locks.AcquireAsync(new() { Name = name, Lease = lease, WaitEnd = WaitEnd.KeepPlace });
        return lease;
    }

    private static async Task<LeaseKeepAliveResponse> RenewAsync(CallInvoker node, ulong[] leases) =>
        LeaseKeepAliveResponse.Parser.ParseFrom(
            (await AnyCall.MakeAsync(node, "Lease/KeepAlive", new LeaseKeepAliveRequest { Leases = { leases } }))
            .Bytes);
}
