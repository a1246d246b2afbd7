namespace KvStore.Bench.Suite.Comparisons;

/// <summary>A running cluster, and the unbatched calls with which it is compared.</summary>
/// <param name="Get">Receives the number of the caller and a key.</param>
/// <param name="Put">Receives the number of the caller, a key and a value.</param>
internal sealed record ComparedStore(IServers Servers, Func<int, string, ValueTask> Get,
    Func<int, string, string, ValueTask> Put);
