namespace KvStore.Bench.Suite.Overload;

/// <summary>The requests of numbered callers, each of which makes one request at a time.</summary>
internal interface IRequests : IAsyncDisposable
{
    int CallsPerRequest { get; }

    /// <summary>Makes one request with all its retries, and counts its calls.</summary>
    /// <exception cref="BenchException">The request has failed for a reason other than load.</exception>
    ValueTask RunAsync(int caller, CallCounts counts);
}
