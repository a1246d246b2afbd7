using KvStore.Client.Internal;
using KvStore.Node;
using KvStore.Server.Requests;

namespace KvStore.Server.Tests.Pipeline;

/// <summary>
/// Tests that the fields of an error survive when a node relays it, and that the SDK decides from these fields, not
/// from the retry delay, whether the error is transient.
/// </summary>
public sealed class ErrorFieldTests
{
    [Theory]
    [InlineData(true, 100)]
    [InlineData(false, 0)]
    public void A_request_that_must_be_smaller_is_not_retried(bool needsSmallerRequest, int retryAfterMs) =>
        Assert.Equal(!needsSmallerRequest, Relay(new(NodeErrorCode.ResourceExhausted, "no memory")
        {
            Reason = NodeErrorReason.MemoryFull, NeedsSmallerRequest = needsSmallerRequest,
            RetryAfter = TimeSpan.FromMilliseconds(retryAfterMs),
        }).IsTransient);

    [Fact]
    public void A_version_refusal_has_the_required_version() =>
        Assert.Equal(6U, Relay(new(NodeErrorCode.FailedPrecondition, "too new")
        {
            Reason = NodeErrorReason.ClusterVersionTooLow, RequiredClusterVersion = 6,
            RetryAfter = TimeSpan.FromSeconds(1),
        }).RequiredClusterVersion);

    private static Failure Relay(NodeError error) =>
        Failure.From(Errors.ToProto(Errors.FromProto(Errors.ToProto(error))));
}
