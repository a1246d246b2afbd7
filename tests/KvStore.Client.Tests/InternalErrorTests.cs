namespace KvStore.Client.Tests;

public sealed class InternalErrorTests
{
    [Theory]
    [InlineData(KvTransport.Session)]
    [InlineData(KvTransport.Unary)]
    public async Task An_internal_error_is_final_and_reports_the_outcome_of_all_attempts(KvTransport transport)
    {
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        await using var client = await cluster.ConnectAsync(transport);
        cluster.Node(1).Next(Fate.InternalError, Fate.UnknownAfterApply, Fate.InternalError);
        foreach (var outcome in new[] { KvOutcome.NotApplied, KvOutcome.Unknown })
        {
            var error = await Assert.ThrowsAsync<KvInternalException>(async () => await client.IncrementAsync("a"));
            Assert.Equal((KvErrorReason.InternalError, outcome), (error.Reason, error.Outcome));
            Assert.Equal(error.OutcomeUnknown, error.Message.EndsWith("taken effect", StringComparison.Ordinal));
        }
    }

    [Fact]
    public async Task A_write_outlasts_four_faults_of_nodes_but_not_five()
    {
        var fault = Fate.InternalErrorOfStream;
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        await using var client = await cluster.ConnectAsync(KvTransport.Session);
        cluster.Node(1).Next(fault, fault, fault, fault);
        Assert.Equal(1, (await client.IncrementAsync("a")).Value);

        cluster.Node(1).Next(fault, fault, Fate.BreakBeforeApply, fault, fault, fault);
        var error = await Assert.ThrowsAsync<KvUnavailableException>(async () => await client.IncrementAsync("a"));
        Assert.Equal((KvOutcome.Unknown, 2), (error.Outcome, cluster.State.Applied));
    }
}
