using KvStore.Client.Internal;
using KvStore.Server.Requests;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Refusals;

namespace KvStore.Server.Tests.Overload;

/// <summary>Checks which refusals make an SDK reduce its calls in flight.</summary>
public sealed class ThrottlingErrorTests
{
    [Theory]
    [InlineData(nameof(RefusalCode.EntryResultsTooLarge)), InlineData(nameof(RefusalCode.EntryUpdatesFull))]
    [InlineData(nameof(RefusalCode.EntryIndexWorkFull))]
    public void A_limit_of_one_log_entry_is_retried_without_throttling(string code)
    {
        var stored = RefusalEncoding.Encode(new Refusal(Enum.Parse<RefusalCode>(code)), 10);
        var error = CommandResponses.ErrorOf(new(CommandStatus.ResourceExhausted, default) { Response = stored })!;

        var failure = Failure.From(Errors.ToProto(error));

        Assert.Equal((true, false), (failure.IsTransient, failure.IsThrottling));
    }
}
