using KvStore.Node.Tests.StateMachine.HandOffs;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;
using KvStore.StateMachine.Sessions;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.StateMachine;

public sealed class NamedSessionTests
{
    [Fact]
    public void A_key_needs_version_5_survives_snapshots_and_expires_five_minutes_after_its_last_use()
    {
        using var group = WithRange(out _);
        group.Version = 4;
        Assert.Equal(CommandStatus.SessionExpired, Add(group, key: 1).Status);
        group.Version = 5;
        Assert.Equal(1, Add(group, key: 1).Sum);
        group.InstallOwnSnapshot();
        group.Time += NamedSessions.TimeToLiveMicroseconds - 1;
        Assert.Equal(1, Add(group, key: 1).Sum);
        Assert.Equal(RefusalCode.IdempotencyKeyReused, Add(group, key: 1, fingerprint: 8).ReadRefusal()!.Code);
        group.Time += NamedSessions.TimeToLiveMicroseconds;
        Assert.Equal(2, Add(group, key: 1).Sum);
    }

    [Fact]
    public void A_full_table_refuses_new_keys_and_evicts_neither_keys_nor_sessions_for_them()
    {
        using var group = WithRange(out _);
        group.Version = 5;
        var session = group.OpenSession(timeToLive: 1000, bytesMax: 2000);
        var results = Enumerable.Range(1, 10).Select(key => Add(group, (ulong)key)).ToList();
        Assert.Equal([1L, 2, 3], results.Where(result => result.Status == CommandStatus.Ok).Select(each => each.Sum));
        Assert.Equal(RefusalCode.TooManyIdempotencyKeys, results[^1].ReadRefusal()!.Code);
        Assert.Equal(CommandStatus.Ok, group.Apply(session, 1, Put("b", "1")).Status);

        for (var i = 0; i < 20; i++) group.OpenSession(timeToLive: 1000);
        Assert.Equal(1, Add(group, key: 1).Sum);
    }

    [Fact]
    public void One_user_cannot_fill_the_table_for_the_others()
    {
        using var group = WithRange(out _);
        group.Version = 5;
        group.OpenSession(timeToLive: 1000, bytesMax: 20_000);
        var results = Enumerable.Range(1, 40).Select(key => Add(group, (ulong)key, user: 1)).ToList();
        Assert.Equal(CommandStatus.ResourceExhausted, results[^1].Status);
        Assert.Equal(CommandStatus.Ok, Add(group, key: 1, user: 2).Status);

        group.InstallOwnSnapshot();
        Assert.Equal(CommandStatus.ResourceExhausted, Add(group, key: 41, user: 1).Status);
        group.Time += NamedSessions.TimeToLiveMicroseconds;
        Assert.Equal(CommandStatus.Ok, Add(group, key: 41, user: 1).Status);
    }

    [Fact]
    public void A_series_of_requests_under_one_key_takes_constant_space()
    {
        using var group = WithRange(out _);
        group.Version = 5;
        Add(group, key: 1);
        var bytes = group.Machine.SessionBytes;
        for (var request = 2u; request <= 50; request++)
            Assert.Equal(request, Add(group, key: 1, request, fingerprint: 100 - request).Sum);
        Assert.Equal(bytes, group.Machine.SessionBytes);
        Assert.Equal(CommandStatus.SessionExpired, Add(group, key: 1).Status);
    }

    [Fact]
    public void A_merge_keeps_the_keys_that_only_one_of_its_ranges_has()
    {
        using var cluster = new HandOffHarness(version: 5);
        cluster.Move("m", target: 2, HandOffPart.Upper);
        Assert.Equal((1L, 1L), (AddTo("a"), AddTo("z")));
        cluster.Move("z", target: 1);
        cluster.Run(cluster.BeginMerge(cluster.RangeOf("a"), cluster.RangeOf("z"), dropsHistory: true));

        Assert.Single(cluster.Ranges);
        Assert.Equal((1L, 1L), (AddTo("a"), AddTo("z")));

        long AddTo(string key)
        {
            var (first, command) = (NamedSessions.FirstSequenceOf(1, 7), Increment(key, 1));
            command.Sequence = first + 1;
            var batch = Batch(NamedSessions.IdOf(0, 0, key[0]), first, command);
            batch.Route = HandOffHarness.RouteOf(cluster.RangeOf(key));
            return cluster[cluster.RangeOf(key).Group.Value].Apply(batch).Single().Sum;
        }
    }

    private static CommandResult Add(GroupHarness group, ulong key, uint request = 1, uint fingerprint = 7,
        uint user = 0)
    {
        var first = NamedSessions.FirstSequenceOf(request, fingerprint);
        return group.Apply(NamedSessions.IdOf(user, 0, key), first + 1, Increment("a", 1), first);
    }
}
