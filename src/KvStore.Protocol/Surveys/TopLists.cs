using KvStore.Protocol.V1;

namespace KvStore.Protocol.Surveys;

/// <summary>Adds up and orders the rows of a top report, on a node and for the cluster.</summary>
internal static class TopLists
{
    public const int LimitMax = 1000;

    public static CallRates Sum(IEnumerable<CallRates> parts) => parts.Aggregate(new CallRates(), Add);

    /// <summary>Adds <paramref name="part"/> to <paramref name="sum"/> in place, and returns the sum.</summary>
    public static CallRates Add(CallRates sum, CallRates part)
    {
        sum.Operations += part.Operations;
        sum.Bytes += part.Bytes;
        sum.LockWaits += part.LockWaits;
        sum.LockWaitSeconds += part.LockWaitSeconds;
        return sum;
    }

    /// <summary>
    /// Returns the rows with the highest values of the chosen measure, and omits rows in which it is zero.
    /// </summary>
    public static IEnumerable<T> Greatest<T>(IEnumerable<T> rows, Func<T, CallRates> ratesOf, TopOrder order,
        int limit) => rows.Where(row => Measure(ratesOf(row), order) > 0)
            .OrderByDescending(row => Measure(ratesOf(row), order)).Take(limit);

    private static double Measure(CallRates rates, TopOrder order) => order switch
    {
        TopOrder.Bytes => rates.Bytes,
        TopOrder.LockWait => rates.LockWaitSeconds,
        _ => rates.Operations,
    };
}
