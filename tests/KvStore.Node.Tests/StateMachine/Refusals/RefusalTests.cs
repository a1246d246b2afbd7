using System.Text;
using KvStore.Node.Tests.StateMachine.CrossRange;
using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.StateMachine.Refusals;

public sealed class RefusalTests
{
    private static TransactionOperation KeepValue(string key) =>
        new() { Put = new() { Key = Bytes(key), KeepValue = true } };

    private static NodeError ErrorOf(CommandResult result) =>
        NodeError.OfRefusal(NodeErrorCode.FailedPrecondition, result, "");

    [Fact]
    public void Every_code_has_a_message_that_takes_the_same_arguments_as_its_old_text()
    {
        var unknown = RefusalMessages.TemplateOf((RefusalCode)99_999).Split("99999")[0];
        Assert.All(Enum.GetValues<RefusalCode>(), code =>
        {
            var message = RefusalMessages.TemplateOf(code);
            Assert.DoesNotContain(unknown, message, StringComparison.Ordinal);
            Assert.Equal(CompositeFormat.Parse(LegacyRefusals.TemplateOf(code) ?? message).MinimumArgumentCount,
                CompositeFormat.Parse(message).MinimumArgumentCount);
        });
    }

    [Theory]
    [InlineData(nameof(RefusalCode.DuplicateKey), NodeErrorReason.DuplicateKey)]
    [InlineData(nameof(RefusalCode.NoValueToKeep), NodeErrorReason.KeyNotFound)]
    [InlineData(nameof(RefusalCode.NoLeaseToKeep), NodeErrorReason.KeyNotFound)]
    [InlineData(nameof(RefusalCode.LeaseTableFull), NodeErrorReason.LeaseTableFull)]
    [InlineData(nameof(RefusalCode.Migrating), NodeErrorReason.Migrating)]
    [InlineData(nameof(RefusalCode.IncrementOfText), NodeErrorReason.Other)]
    public void Both_encodings_give_the_same_reason(string code, NodeErrorReason reason)
    {
        var cause = new Refusal(Enum.Parse<RefusalCode>(code), "is written twice in one branch"u8);
        var refusal = new Refusal(RefusalCode.NothingChanged, new Refusal(RefusalCode.InSuccess, 1, cause));
        foreach (var version in new uint[] { 4, 5 })
        {
            var response = RefusalEncoding.Encode(refusal, version);
            Assert.Equal(reason, ErrorOf(new(CommandStatus.InvalidArgument, default) { Response = response }).Reason);
        }
    }

    [Theory]
    [InlineData("FF")] // No code.
    [InlineData("FF000109")] // An unknown kind of argument.
    [InlineData("FF00FFFFFFFF07")] // Two billion arguments.
    [InlineData("FF000103FFFFFFFF07")] // A key of two billion bytes.
    [InlineData("FF000103FFFFFFFF0F")] // A key of negative length.
    [InlineData("FF8080808080")] // An endless number.
    public void A_malformed_reason_is_reported_as_unreadable(string stored) =>
        Assert.Contains("cannot read", RefusalEncoding.Decode(Convert.FromHexString(stored)).Message);

    [Fact]
    public void A_reason_cannot_nest_without_limit() => Assert.Contains("cannot read", RefusalEncoding.Decode(
        [0xFF, .. Enumerable.Repeat<byte[]>([0, 1, 4], 1000).SelectMany(level => level), 0, 1, 0, 0]).Message);

    [Fact]
    public void A_refusal_with_unexpected_arguments_has_a_message()
    {
        Assert.Equal("node ? already exists", new Refusal(RefusalCode.NodeExists).Message);
        Assert.StartsWith("node ? is",
            new Refusal(RefusalCode.NodeIsLeaving, new Refusal(RefusalCode.Text, "a")).Message);
        Assert.StartsWith("update of 'a'", new Refusal(RefusalCode.UpdateRefused, "a"u8, 42, "text").Message);
        Assert.StartsWith("update of 'a'", new Refusal(RefusalCode.UpdateRefused, "a"u8, 42, ulong.MaxValue).Message);
    }

    [Theory]
    [InlineData("6201736263", """[true,"ab…"]""")] // A text without its end.
    [InlineData("6980", """["…"]""")] // A truncated integer.
    [InlineData("74FFFFFFFFFFFFFFFF00000000", """["…"]""")] // A time after the year 9999.
    [InlineData("66FFFFFFFFFFFFFFFF", """["…"]""")] // NaN.
    [InlineData("7A0000000000000000", """["…"]""")] // An unknown type.
    public void A_malformed_index_entry_is_described_as_far_as_possible(string entry, string values) =>
        Assert.Equal(values, IndexValues.Describe(Convert.FromHexString(entry)));

    [Fact]
    public void A_session_keeps_its_results_from_before_and_after_the_upgrade()
    {
        using var group = WithRange(out var session);
        var command = Txn.Command(Txn.Of(new TransactionOperation { Put = new() { Key = Bytes("a"), Lease = 0xab } }));
        foreach (var version in new uint[] { 4, 5 })
        {
            group.Version = version;
            group.Apply(session, sequence: version, command);
        }
        group.InstallOwnSnapshot();

        // Retry both writes at each cluster version. Version 4 comes last, to simulate a new leader that has not yet
        // learned of the upgrade.
        foreach (var version in new uint[] { 5, 4 })
        {
            group.Version = version;
            Assert.Equal("success[0].put.lease: ab is unknown or has ended; nothing changed",
                group.Apply(session, 4, command).DescribeRefusal());
            Assert.Equal("success[0].put.lease: lease ab does not exist, has expired or was revoked; nothing changed",
                group.Apply(session, 5, command).DescribeRefusal());
        }
    }

    [Theory]
    [InlineData(4u, 4u)]
    [InlineData(4u, 5u)]
    [InlineData(5u, 4u)]
    [InlineData(5u, 5u)]
    public void A_refusal_crosses_groups_that_know_different_versions(uint coordinator, uint participant)
    {
        using var set = GroupSet.OfTwo();
        (set[1].Version, set[2].Version) = (coordinator, participant);
        var result = set.Commit(Txn.Of(Txn.Put("a", "1"), KeepValue("z")));
        Assert.Equal(
            ("success[1].put: there is no key 'z' whose value could be kept; nothing changed",
                NodeErrorReason.KeyNotFound),
            (ErrorOf(result).Message, ErrorOf(result).Reason));
        Assert.Equal(coordinator == 4, result.ReadRefusal()!.Code == RefusalCode.Text);
    }
}
