using KvStore.Client.Internal.Routing;

namespace KvStore.Client.Tests;

public sealed class DialLimiterTests
{
    [Theory]
    [InlineData(true, DialLimiter.PeriodsMax - 1, true, DialLimiter.PeriodsMax)]
    [InlineData(true, DialLimiter.PeriodsMax, false, DialLimiter.PeriodsMax)]
    [InlineData(false, 1, false, 1)]
    public async Task A_client_waits_for_further_periods_only_while_other_clients_connect(bool othersConnect,
        int clientsAhead, bool expectsTurn, int expectedPeriods)
    {
        var turns = new DialLimiter(1);
        for (var client = 0; client <= clientsAhead; client++)
            _ = turns.TryTakeAsync(() => new TaskCompletionSource().Task);
        var periods = 0;

        var hasTurn = await turns.TryTakeAsync(() =>
        {
            periods++;
            turns.Release(othersConnect);
            return Task.CompletedTask;
        });

        Assert.Equal((expectsTurn, expectedPeriods), (hasTurn, periods));
    }
}
