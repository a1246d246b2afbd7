using KvStore.Node.Tests.StateMachine.CrossRange;
using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.StateMachine.Updates;

/// <summary>
/// Tests that, from cluster version 6 on, the error for an unparsable value names its invisible cause, such as a
/// trailing newline or a byte order mark.
/// </summary>
public sealed class ValueFlawTests
{
    [Theory]
    [InlineData("5\n", "ends with a newline", IntegerFlaw.TrailingNewline)]
    [InlineData("5\r\n", "ends with a newline", IntegerFlaw.TrailingNewline)]
    [InlineData(" 5", "whitespace", IntegerFlaw.Whitespace)]
    [InlineData("\uFEFF5", "byte order mark", IntegerFlaw.ByteOrderMark)]
    [InlineData("", "is empty", IntegerFlaw.Empty)]
    [InlineData("five\n", "decimal integer; nothing changed", IntegerFlaw.Other)]
    public void Increments_and_conditions_name_the_cause(string value, string cause, IntegerFlaw flaw)
    {
        using var groups = new GroupSet(("", 1), ("n", 2), ("t", 3));
        groups.Write("p", Put("p", value));
        var increment = new TransactionOperation { Put = new() { Key = Bytes("p"), Increment = 1 } };
        foreach (var version in (uint[])[5, 6])
        {
            foreach (var group in groups.Groups) group.Version = version;
            foreach (var operation in new[] { increment, Update.Add(1).On("p") })
                Assert.Contains(version == 6 ? cause : "decimal integer; nothing changed",
                    Local(Txn.Of(operation)).Refusal(), StringComparison.Ordinal);

            Compare[] conditions = [Txn.Exists("p"), new() { Key = Bytes("p"), Integer = 5 }];
            var across = new Transaction { Compares = { conditions }, Failure = { Txn.Get("a"), Txn.Get("u") } };
            var expected = version == 6 ? new NonIntegerValue { Compare = 1, Flaw = flaw } : null;
            Assert.All([Local(new() { Compares = { conditions } }).Response(), groups.Commit(across).Response()],
                response => Assert.Equal((false, expected), (response.Succeeded, response.NonInteger)));
        }

        CommandResult Local(Transaction transaction) => groups.Write("p", Txn.Command(transaction));
    }

    [Theory]
    [InlineData("\uFEFF{}", "{}", NodeErrorReason.NotJson)]
    [InlineData("{}", "\uFEFF{}", NodeErrorReason.InvalidPatch)]
    public void A_patch_names_a_byte_order_mark(string document, string patch, NodeErrorReason reason)
    {
        using var group = WithRange(out _);
        group.Version = 6;
        group.Apply(Put("a", document));
        var refused = group.Apply(Txn.Command(Txn.Of(Update.Merge(patch).On("a"))));
        Assert.Contains("byte order mark", refused.Refusal(), StringComparison.Ordinal);
        Assert.Equal(reason, (NodeErrorReason)refused.ReadRefusal()!.Update!.Failure);
    }
}
