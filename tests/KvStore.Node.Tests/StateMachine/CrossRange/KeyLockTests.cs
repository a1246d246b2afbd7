using Google.Protobuf;
using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.StateMachine.CrossRange;

public sealed class KeyLockTests : IDisposable
{
    private static readonly ByteString Token = Bytes("token");

    private readonly GroupSet _set = GroupSet.OfTwo();

    private PreparedTransactionSet Open => _set[1].Machine.Parts.Open!;

    public void Dispose() => _set.Dispose();

    [Theory]
    [InlineData("a", true, false)] // read by the condition
    [InlineData("a\0", false, false)]
    [InlineData("b", true, true)]
    [InlineData("c/new", true, false)] // would be a phantom
    [InlineData("d", false, false)]
    [InlineData("e/1", true, true)] // written by the branch that does not run
    public void Both_branches_are_locked(string key, bool blocksWrites, bool blocksReads)
    {
        _set.Prepare(Txn.If(Txn.Exists("a", false), [Txn.Put("b", "1"), Txn.GetAll("c", "d"), Txn.Put("z", "1")],
            [Txn.DeleteAll("e", "f")]));
        Assert.Equal(blocksReads, Open.FindWriter(KeyspaceId.Default, Bytes(key).Span) is not null);
        Assert.Null(Open.FindWriter(KeyspaceId.System, Bytes(key).Span));
        Assert.Equal(blocksReads, IsLocked(_set.Write(key, Txn.Command(Txn.Of(Txn.Get(key))))));
        Command[] writes =
            [Put(key, "2"), Delete(key), Increment(key, 1), Swap(key, "x", "y"), Txn.Command(Txn.Of(Txn.Delete(key)))];
        Assert.All(writes, command => Assert.Equal(blocksWrites, IsLocked(_set.Write(key, command))));
        var reader = _set.Begin(Txn.Of(Txn.Get(key)));
        Assert.Equal(blocksReads, IsLocked(reader.Prepare(0)));
        _set.Apply(1, reader.Steps.Abandon());
        Assert.Equal(blocksWrites, IsLocked(_set.Begin(Txn.Of(Txn.Put(key, "2"))).Prepare(0)));
    }

    [Fact]
    public void Interval_sets_agree_with_a_list_of_their_intervals()
    {
        var random = new Random(1);
        byte[] Key(int number) => number == 12 ? [] : [(byte)number];
        for (var round = 0; round < 300; round++)
        {
            var builder = new KeyIntervalSet.Builder();
            var isIn = new bool[12];
            for (var i = random.Next(4); i > 0; i--)
            {
                var start = random.Next(12);
                var end = random.Next(start, 13);
                if (end == start) builder.Add(Key(start));
                else builder.Add(Key(start), Key(end));
                Array.Fill(isIn, true, start, Math.Max(1, end - start));
            }
            var set = builder.Build();
            Assert.Equal(isIn,
                Enumerable.Range(0, 12).Select(k => set.Contains(Key(k), KeyIntervalSet.FilterOf(Key(k)))));
            var from = random.Next(12);
            var to = random.Next(from + 1, 13);
            Assert.Equal(isIn[from..to].Contains(true), set.Overlaps(Key(from), Key(to)));
        }
    }

    [Fact]
    public void A_locked_key_holds_back_the_rest_of_its_batch_and_the_session_keeps_nothing()
    {
        var session = _set[1].OpenSession(1000);
        var attempt = _set.Prepare(Txn.Of(Txn.Put("b", "10"), Txn.Put("z", "1")));
        var batch = Batch(session, 0, Increment("a", 1), Increment("b", 1), Increment("c", 1));
        batch.Route = _set.RouteOf("a");
        for (var i = 0; i < 3; i++) batch.Commands[i].Sequence = (ulong)i + 1;
        var results = _set[1].Apply(batch);
        Assert.Equal([(false, false), (true, true), (true, false)], results.Select(r => (IsLocked(r), r.Flag)));
        Assert.Equal(attempt.Steps.Id, Open.Find(results[1].Number)!.Id);
        attempt.Decide();
        Assert.Equal([1, 11, 1], _set[1].Apply(batch).Select(result => result.Number));
    }

    [Fact]
    public void A_waiter_is_woken_when_the_writes_are_visible()
    {
        var attempt = _set.Prepare(Txn.Of(Txn.Put("a", "1"), Txn.Put("z", "1")));
        var part = Open.FindWriters(KeyspaceId.Default, [], [])!.Single();
        var seen = new List<(bool, string?)>();
        part.WhenClosed(() => seen.Add((part.IsReleased, _set.Get("a"))));
        Assert.Empty(seen);
        attempt.Decide();
        part.WhenClosed(() => seen.Add((part.IsReleased, "late")));
        Assert.Equal([(true, "1"), (true, "late")], seen);
    }

    [Fact]
    public void A_snapshot_part_blocks_writers_until_its_lifetime_is_over()
    {
        _set.Write("a", Put("a", "1"));
        var snapshot = BeginOnAllKeys();
        snapshot.Prepare(0, snapshot.Steps.PrepareSnapshot(0, lifetimeMicroseconds: 250));
        Assert.Equal(1UL, snapshot.Steps.Revisions(0).Single().Revision.Value);
        Assert.Equal(250UL, Open.NextDeadline);
        _set[1].Time = 249;
        Assert.True(IsLocked(_set.Write("b", Put("b", "1"))));
        _set[1].Time = 250;
        Assert.False(IsLocked(_set.Write("b", Put("b", "1"))));
        Assert.False(snapshot.Apply(0, snapshot.Steps.Release(0)).Flag);
    }

    [Theory]
    [InlineData("b")]
    [InlineData("z")]
    public void A_reservation_admits_readers_and_only_the_transaction_that_has_its_token(string secondKey)
    {
        var reservation = BeginOnAllKeys();
        reservation.Prepare(0, reservation.Steps.PrepareReservation(0, Token, 1000));
        Assert.Null(Open.FindWriter(KeyspaceId.Default, "a"u8));
        Assert.False(IsLocked(_set.Write("a", Txn.Command(Txn.Of(Txn.Get("a"))))));
        Assert.True(IsLocked(_set.Write("a", Put("a", "1"))));
        var other = BeginOnAllKeys();
        Assert.True(IsLocked(other.Prepare(0, other.Steps.PrepareReservation(0, Bytes("other"), 1000))));
        var commit = Txn.Of(Txn.Put("a", "2"), Txn.Put(secondKey, "2"));
        (commit.AcrossRanges, commit.Reservation) = (true, Token);
        var result = secondKey == "z" ? _set.Commit(commit) : _set.Write("a", Txn.Command(commit));
        Assert.Equal((CommandStatus.Ok, "2"), (result.Status, _set.Get(secondKey)));
        Assert.Null(Open);
    }

    private static bool IsLocked(CommandResult result) => result.Status == CommandStatus.KeyLocked;

    private GroupSet.Attempt BeginOnAllKeys() =>
        _set.Begin(TransactionPlan.ForIntervals([Txn.GetAll("", "").Get], KeyspaceId.Default, _set.Ranges));
}
