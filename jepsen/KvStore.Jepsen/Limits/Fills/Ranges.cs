namespace KvStore.Jepsen.Limits.Fills;

/// <summary>Tests the limit on the number of ranges in a cluster.</summary>
internal sealed class Ranges : ILimit
{
    private const int Count = 1024;
    private const string Full = "limit of 1024 ranges";

    public Task FillAsync(LimitClients clients) => Refusals.ExpectAsync(Refusals.Precondition, Full,
        () => LimitClients.RepeatAsync(Count, 1, i => SplitAsync(clients, i)));

    public Task CheckAsync(LimitClients clients) =>
        Refusals.ExpectAsync(Refusals.Precondition, Full, () => SplitAsync(clients, Count));

    private static Task SplitAsync(LimitClients clients, int number) =>
        clients.Sdk.Cluster.SplitRangeAsync($"a{number:0000}/");
}
