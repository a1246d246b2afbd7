using KvStore.Node;
using KvStore.Node.Workers;
using KvStore.Protocol.V1;
using KvStore.Server.Forwarding;
using KvStore.Server.Requests;
using KvStore.StateMachine.Ranges;

namespace KvStore.Server.Tests.Pipeline;

/// <summary>A node that checks how it reports the internal errors of requests.</summary>
public sealed class ReportingNode : IAsyncLifetime
{
    private readonly LineLog _log = new();
    private long _expected;

    public SingleNode Home { get; } = new();

    internal KvNode Node => Home.Server.Node!;

    internal RequestFailures Failures => Node.RequestFailures;

    /// <summary>The route of the default keyspace's only range.</summary>
    internal RangeRoute Route =>
        new RangeResolver(Node).Resolve("", "key"u8, null) is var range ? new(range.Id, range.Epoch) : default;

    internal RequestContext NewContext() => new(new FakeRequest { Failures = Failures }, FakeRequest.Route);

    public async Task InitializeAsync()
    {
        Home.Loggers = _log;
        Home.Options = Etcd.Data.EtcdNode.WithLongTimeouts(Home.Options) with
        {
            ConsoleEnabled = true, ConsoleRemoteKeys = true, BalanceNewCluster = false,
        };
        await Home.InitializeAsync();
    }

    public Task DisposeAsync() => Home.DisposeAsync();

    internal void AssertInternal(Error? error, bool outcomeUnknown) =>
        AssertInternal(error is null ? null : Errors.FromProto(error), outcomeUnknown);

    internal void AssertInternal(NodeError? error, bool outcomeUnknown)
    {
        Assert.Equal((NodeErrorCode.Internal, NodeErrorReason.InternalError, outcomeUnknown),
            (error?.Code, error?.Reason, error?.OutcomeUnknown));
        AssertReported();
    }

    /// <summary>Asserts that the node runs, and has counted exactly one failure since the last call.</summary>
    internal void AssertReported()
    {
        var before = _expected;
        _expected = Failures.Count;
        Assert.Equal(before + 1, _expected);
        Assert.Contains(_log.Lines, line => line.Contains("failed with an unexpected", StringComparison.Ordinal));
        Assert.Null(Node.Failure);
    }
}
