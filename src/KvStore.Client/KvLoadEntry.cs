namespace KvStore.Client;

/// <summary>A key and its value for <see cref="KvKeyspace.LoadAsync"/>.</summary>
/// <param name="Key">The key.</param>
/// <param name="Value">The value.</param>
public readonly record struct KvLoadEntry(KvBytes Key, KvBytes Value)
{
    /// <inheritdoc cref="KvWriteOptions.Version"/>
    public ulong Version { get; init; }

    /// <summary>The time after which the key is deleted, or null if it does not expire.</summary>
    public TimeSpan? TimeToLive { get; init; }

    internal async Task PutAsync(IKvOperations keys, KvFence? fence, CancellationToken cancellationToken) =>
        await keys.PutAsync(Key, Value,
            new KvWriteOptions { Version = Version, TimeToLive = TimeToLive, Fence = fence }, cancellationToken)
            .ConfigureAwait(false);
}
