namespace KvStore.Bench.Suite;

/// <summary>Measures in pairs whose order alternates, so that changes in speed affect both sides equally.</summary>
internal static class Pairs
{
    public static async Task<List<(T Ours, T Other)>> MeasureAsync<TSide, T>(int count, TSide ours, TSide other,
        Func<TSide, Task<T>> measure)
    {
        List<(T, T)> pairs = [];
        while (pairs.Count < count)
        {
            var isOtherFirst = pairs.Count % 2 == 0;
            var first = await measure(isOtherFirst ? other : ours);
            pairs.Add(isOtherFirst ? (await measure(ours), first) : (first, await measure(other)));
        }
        return pairs;
    }
}
