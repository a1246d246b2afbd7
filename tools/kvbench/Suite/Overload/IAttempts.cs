namespace KvStore.Bench.Suite.Overload;

/// <summary>Sends single attempts without a client library, whose CPU time would exceed that of a refusal.</summary>
internal interface IAttempts : IDisposable
{
    LoadShape Shape { get; }

    int CallsPerRequest { get; }

    /// <exception cref="IOException">The connection has failed, so the outcome is unknown.</exception>
    /// <exception cref="BenchException">The attempt has failed for a reason other than load.</exception>
    ValueTask<AttemptOutcome> SendAsync(int caller, int calls, bool isGet, CancellationToken timeout);
}

/// <param name="Succeeded">The number of successful calls.</param>
/// <param name="Unknown">The number of calls that may have run. The remaining calls were refused.</param>
internal readonly record struct AttemptOutcome(int Succeeded, int Unknown = 0, TimeSpan RetryAfter = default);
