using KvStore.Node.Tests.StateMachine.CrossRange;
using KvStore.Node.Tests.StateMachine.HandOffs;
using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.Node.Tests.StateMachine.Updates;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;
using KvStore.StateMachine.Sessions;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.StateMachine;

/// <summary>Neither large results nor range splits exhaust the space that is reserved for idempotency keys.</summary>
public sealed class NamedSessionSpaceTests
{
    private const ulong SpaceBytes = 100_000;
    private static readonly string Document = $$"""{"text":"{{new string('x', 9000)}}"}""";

    [Theory]
    [InlineData(5u, 11)]
    [InlineData(6u, 38)]
    public void Patches_of_a_large_document_fit_and_their_retries_return_the_first_results(uint version, int accepted)
    {
        using var group = WithSmallSpace(version);
        var first = Patch(group, 38).Where(result => result.Status == CommandStatus.Ok).ToList();
        Assert.Equal(accepted, first.Count);

        var (content, bytes) = (group.Content(), group.Machine.SessionBytes);
        group.InstallOwnSnapshot();
        Assert.Equal(bytes, group.Machine.SessionBytes);
        Assert.Equal(first.Select(Describe), Patch(group, accepted).Select(Describe));
        Assert.Equal(content, group.Content());
    }

    [Fact]
    public void An_upgrade_frees_a_full_space_and_keeps_its_results()
    {
        using var group = WithSmallSpace(version: 5);
        var first = Patch(group, 11);
        group.Version = 6;
        Assert.Equal(first.Select(Describe), Patch(group, 11).Select(Describe));
        Assert.InRange(group.Machine.SessionBytes, 0, (long)SpaceBytes / 4);
    }

    [Fact]
    public void Gets_and_previous_values_are_restored_too()
    {
        using var group = WithSmallSpace(version: 6);
        group.Apply(Put("b/1", Document + " "));
        group.Apply(Put("b/2", Document + "  "));
        var (put, delete) = (Txn.Put("b/1", Document), Txn.Delete("b/2"));
        put.Put.ReturnPrevious = delete.Delete.ReturnPrevious = true;
        var mixed = Txn.Command(Txn.Of(put, Txn.Nested(Txn.Of(delete)), Txn.GetAll("b/", "b0")));
        var first = Describe(group.Apply(Key(100), 1, mixed, lowestAwaited: 1));
        Patch(group, 5);
        group.Apply(Put("b/1", "later"));
        Assert.Equal(first, Describe(group.Apply(Key(100), 1, mixed, lowestAwaited: 1)));
    }

    [Fact]
    public void A_result_that_cannot_be_restored_is_an_error_and_its_request_is_not_repeated()
    {
        using var cluster = new HandOffHarness(version: 6);
        var group = cluster[cluster.RangeOf("a").Group.Value];
        group.OpenSession(timeToLive: 1000, bytesMax: 2 * SpaceBytes);
        cluster.Write("a", Put("a", Document));
        Command[] commands = [Swap("a", "other", "new"), .. Enumerable.Range(1, 9).Select(Merge)];
        var first = SendAll();
        cluster.Compact(cluster.RangeOf("a"), first[^1].Revision);

        var again = SendAll();
        Assert.All(again[..5], result => Assert.Equal(RefusalCode.ResultDiscarded, result.ReadRefusal()?.Code));
        Assert.Equal(Describe(first[^1]), Describe(again[^1]));
        Assert.Equal(first[^1].Revision, cluster.Get("a")!.Value.Modified);

        List<CommandResult> SendAll() => [.. commands.Select((each, i) => cluster.Write("a", each, Key(i + 1), 1))];
    }

    [Fact]
    public void The_result_of_a_transaction_across_groups_is_restored()
    {
        using var groups = GroupSet.OfTwo();
        foreach (var group in groups.Groups) group.Version = 6;
        groups[1].OpenSession(timeToLive: 1000, bytesMax: 2 * SpaceBytes);
        groups.Write("a", Put("a", Document));
        var first = Enumerable.Range(1, 20).Select(Commit).ToList();
        Assert.Equal(first, Enumerable.Range(1, 20).Select(Commit));
        Assert.Equal("20", groups.Get("p"));

        string Commit(int key) => Convert.ToHexString(groups.Commit(
            Txn.Of(Merge(key).Transaction.Success[0], Update.Add(1).On("p")), Key(key), 1).Response!);
    }

    [Fact]
    public void Decisions_that_cannot_be_restored_do_not_count_towards_later_entries()
    {
        using var groups = GroupSet.OfTwo();
        foreach (var group in groups.Groups) group.Version = 6;
        groups[1].OpenSession(timeToLive: 1000, bytesMax: 20_000);
        groups.Write("p", Put("p", Document));
        var transaction = Txn.Of(Txn.Put("a", "1"), Txn.Get("p"));
        groups.Commit(transaction, Key(1), 1).Response();
        for (var retry = 0; retry < 20; retry++)
            Assert.Equal(RefusalCode.ResultDiscarded, groups.Commit(transaction, Key(1), 1).ReadRefusal()?.Code);
        Assert.Equal(CommandStatus.Ok, groups.Write("a", Increment("a", 1)).Status);
    }

    [Fact]
    public void A_split_gives_each_part_only_its_own_keys()
    {
        using var cluster = new HandOffHarness(version: 6);
        var source = cluster[cluster.RangeOf("a").Group.Value];
        string[] keys = ["a", "b", "x", "y"];
        AddToEach();
        var bytes = source.Machine.SessionBytes;

        cluster.Move("m", target: 2, HandOffPart.Upper);
        Assert.Equal((bytes / 2, bytes / 2), (source.Machine.SessionBytes, cluster[2].Machine.SessionBytes));
        AddToEach();
        cluster.Move("z", target: 1);
        cluster.Run(cluster.BeginMerge(cluster.RangeOf("a"), cluster.RangeOf("z"), dropsHistory: true));
        cluster.Move("y", target: 2, HandOffPart.Upper);
        Assert.Equal(bytes / 4, cluster[2].Machine.SessionBytes);
        AddToEach();

        void AddToEach() => Assert.All(keys, key => Assert.Equal(1,
            cluster.Write(key, Txn.Command(Txn.Of(Update.Add(1).On(key))), Key(key[0]), 1)
                .Response().Results[0].Put.Update.Number));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(200)]
    public void A_delayed_duplicate_of_an_acknowledged_write_is_refused_after_a_split(int keyLength)
    {
        using var cluster = new HandOffHarness(version: 6);
        var (early, late) = (new string('z', keyLength), new string('a', keyLength));
        Assert.Equal((CommandStatus.Ok, CommandStatus.Ok), (Add(early, request: 1), Add(late, request: 2)));
        cluster.Move("m", target: 2, HandOffPart.Upper);
        Assert.Equal(CommandStatus.SessionExpired, Add(early, request: 1));

        CommandStatus Add(string key, uint request)
        {
            var command = Increment(key, 1);
            command.Sequence = NamedSessions.FirstSequenceOf(request, 7);
            var batch = Batch(Key(1), command.Sequence, command);
            batch.Route = HandOffHarness.RouteOf(cluster.RangeOf(key));
            return cluster[cluster.RangeOf(key).Group.Value].Apply(batch).Single().Status;
        }
    }

    private static GroupHarness WithSmallSpace(uint version)
    {
        var group = WithRange(out _);
        group.Version = version;
        group.OpenSession(timeToLive: 1000, bytesMax: 2 * SpaceBytes);
        group.Apply(Put("a", Document));
        return group;
    }

    private static SessionId Key(int number) => NamedSessions.IdOf(user: 0, 0, (ulong)number);

    private static Command Merge(int number) => Txn.Command(Txn.Of(Update.Merge($$"""{"n":{{number}}}""").On("a")));

    private static List<CommandResult> Patch(GroupHarness group, int count) =>
        [.. Enumerable.Range(1, count).Select(key => group.Apply(Key(key), 1, Merge(key), lowestAwaited: 1))];

    private static string Describe(CommandResult result) =>
        $"{result.Status} {result.Revision} {result.Flag} {result.Number} {Convert.ToHexString(result.Response!)}";
}
