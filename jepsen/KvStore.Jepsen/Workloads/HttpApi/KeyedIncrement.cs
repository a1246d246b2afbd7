namespace KvStore.Jepsen.Workloads.HttpApi;

/// <summary>A request that adds one to a counter.</summary>
/// <param name="Counter">The counter's key.</param>
/// <param name="IdempotencyKey">The header Idempotency-Key.</param>
/// <param name="Sequence">The header Idempotency-Sequence, or null to omit it.</param>
internal sealed record KeyedIncrement(string Counter, string IdempotencyKey, int? Sequence)
{
    /// <summary>The value that the request returned, or null if it has not succeeded.</summary>
    public long? Result { get; set; }
}
