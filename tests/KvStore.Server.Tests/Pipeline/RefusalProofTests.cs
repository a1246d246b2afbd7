using System.Text.Json;
using System.Text.Json.Nodes;
using KvStore.Client.Internal;
using KvStore.Node;
using KvStore.Server.Forwarding;
using KvStore.Server.Requests;

namespace KvStore.Server.Tests.Pipeline;

/// <summary>Checks the router and the .NET SDK against the vectors that the other SDKs read too.</summary>
public sealed class RefusalProofTests
{
    /// <summary>The errors of tests/clients/refusals.json, with whether each proves that nothing was applied.</summary>
    internal static IReadOnlyList<(NodeError Error, bool Proves)> Rows { get; } =
    [
        .. from row in JsonNode.Parse(File.ReadAllText(
            Path.Combine(TestPaths.Root, "tests", "clients", "refusals.json")))!["rows"]!.AsArray()
        let reason = Parse<NodeErrorReason>((string?)row["reason"] ?? "OTHER")
        select (new NodeError(Parse<NodeErrorCode>((string)row["code"]!), "refused") { Reason = reason },
            (bool)row["provesNotApplied"]!),
    ];

    [Fact]
    public void Every_code_and_reason_has_a_row()
    {
        Assert.Empty(Enum.GetValues<Protocol.V1.ErrorCode>().Skip(1).Except(
            from row in Rows
            where row.Error.Reason == NodeErrorReason.Other
            select (Protocol.V1.ErrorCode)row.Error.Code));
        Assert.Empty(Enum.GetValues<Protocol.V1.ErrorReason>().Skip(1)
            .Except(Rows.Select(row => (Protocol.V1.ErrorReason)row.Error.Reason)));
    }

    [Fact]
    public void The_router_reports_a_lost_write_unless_the_refusal_proves_that_it_was_not_applied() =>
        Assert.All(Rows, row => Assert.Equal(row.Proves, Router.HoldsAfterLostWrite(row.Error)));

    [Fact]
    public void The_router_passes_on_an_internal_error_so_that_the_caller_does_not_repeat_the_write() =>
        Assert.True(Router.HoldsAfterLostWrite(new(NodeErrorCode.Internal, "failed") { OutcomeUnknown = true }));

    [Fact]
    public void The_SDK_draws_the_same_conclusions() =>
        Assert.All(Rows, row => Assert.Equal(row.Proves, Failure.From(Errors.ToProto(row.Error)).ProvesNotApplied));

    private static T Parse<T>(string name) where T : struct, Enum =>
        Enum.GetValues<T>().Single(each => JsonNamingPolicy.SnakeCaseUpper.ConvertName(each.ToString()) == name);
}
