using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.StateMachine.Transactions;

public sealed class UnchangedSinceTests : IDisposable
{
    private readonly GroupHarness _group = WithRange(out _);

    public void Dispose() => _group.Dispose();

    [Fact]
    public void A_key_that_was_created_and_deleted_again_has_changed()
    {
        _group.Apply(Put("b/1", "v"));
        _group.Apply(Put("b/2", "v"));
        _group.Apply(Delete("b/2"));
        Assert.False(Holds(Since("b/2", 1)));
        Assert.False(Holds(Since("b/", 1).Over("b0")));
        Assert.True(Holds(Since("b/1", 1)));
        Assert.True(Holds(Since("b/", 1).Over("b/2")));
        Assert.True(Holds(Since("b/", 3).Over("b0")));
    }

    [Fact]
    public void It_does_not_hold_for_a_compacted_or_future_revision()
    {
        Assert.True(Holds(Since("b/1", 0)));
        _group.Apply(Batch(Put("c", "1"), Put("c", "2")));
        Compact(2);
        foreach (var revision in new ulong[] { 1, 2, 3 })
        {
            Assert.Equal(revision == 2, Holds(Since("b/1", revision)));
            Assert.Equal(revision == 2, Holds(Since("b/", revision).Over("b0")));
        }
    }

    [Fact]
    public void It_sees_an_earlier_write_of_the_same_entry()
    {
        var results = _group.Apply(Batch(Put("b/1", "v"), Test(Since("b/1", 0)), Test(Since("b/", 0).Over("b0"))));
        Assert.All(results[1..], result => Assert.False(result.Response().Succeeded));
    }

    [Fact]
    public void It_takes_no_other_relation()
    {
        var compare = Since("b/1", 0);
        compare.Relation = CompareRelation.Less;
        var refusal = CommandValidator.Check(Google.Protobuf.MessageExtensions.ToByteArray(Batch(Test(compare))),
            new CommandLimits(), out _);
        Assert.Contains("unchanged_since can be used only with EQUAL", refusal?.Message);
    }

    [Fact]
    public void A_large_interval_costs_little_if_the_range_has_had_few_writes()
    {
        _group.Apply(Batch([.. Enumerable.Range(0, 2000).Select(i => Put($"b/{i}", "v"))]));
        _group.Apply(Put("c", "v"));
        var (store, steps) = (_group.Store, 0);
        Assert.True(
            store.IsUnchanged(Bytes("b/").Memory, Bytes("b0").Memory, new(2000), store.Revision, () => steps++));
        Assert.InRange(steps, 1, 100);
    }

    /// <summary>
    /// The snapshot that stays open on the second replica makes it keep tombstones that the first replica has compacted
    /// away. Both replicas must still return the same answer and count the same number of steps.
    /// </summary>
    [Fact]
    public void It_agrees_with_a_list_of_writes_and_counts_the_same_steps_on_every_replica()
    {
        using var other = WithRange(out _);
        using var reader = other.Store.Snapshot();
        var (random, written) = (new Random(1), new List<string>());
        for (var round = 0; round < 300; round++)
        {
            for (var i = 0; i < 5; i++)
            {
                var key = Key();
                _group.Apply(_group.Get(key) is not null && random.Next(2) == 0 ? Delete(key) : Put(key, "v"));
                written.Add(key);
            }
            if (round % 40 == 39) Compact((ulong)written.Count - 100);
            foreach (var entry in _group.Log.Skip((int)other.Machine.Applied.Value)) other.Apply(entry);

            var since = Math.Max(0, written.Count - random.Next(random.Next(2) == 0 ? 6 : 200));
            var bounds = new[] { Key(), Key() }.Order(StringComparer.Ordinal).ToList();
            var expected = (ulong)since >= _group.Store.CompactRevision.Value && !written.Skip(since).Any(key =>
                string.CompareOrdinal(key, bounds[0]) >= 0 && string.CompareOrdinal(key, bounds[1]) < 0);
            var answers = new[] { _group.Store, other.Store }.Select(store =>
            {
                var steps = 0;
                var isUnchanged = store.IsUnchanged(Bytes(bounds[0]).Memory, Bytes(bounds[1]).Memory,
                    new Revision((ulong)since), store.Revision, () => steps++);
                return (isUnchanged, steps);
            }).ToList();
            Assert.Equal(expected, answers[0].isUnchanged);
            Assert.Equal(answers[0], answers[1]);
        }

        string Key() => $"b/{random.Next(500):D3}";
    }

    private static Compare Since(string key, ulong revision) => new() { Key = Bytes(key), UnchangedSince = revision };

    private static Command Test(Compare compare) => Txn.Command(Txn.If(compare, [], []));

    private bool Holds(Compare compare) => _group.Apply(Test(compare)).Response().Succeeded;

    private void Compact(ulong revision) => _group.Apply(new GroupCommand
    {
        CompactRange = new CompactRange { RangeId = RangeNumber, Epoch = Epoch, Revision = revision },
    });
}
