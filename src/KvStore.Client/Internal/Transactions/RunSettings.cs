namespace KvStore.Client.Internal.Transactions;

/// <summary>The settings that are shared by all attempts of one call to <c>RunAsync</c>.</summary>
/// <param name="Keyspace">The keyspace, without a prefix.</param>
/// <param name="Options">The caller's options.</param>
/// <param name="Timeout">The timeout of each read, each commit and each wait in the queue of a contended key.</param>
/// <param name="Cancellation">Cancels the call.</param>
internal sealed record RunSettings(KvKeyspace Keyspace, KvRunOptions Options, TimeSpan Timeout,
    CancellationToken Cancellation);
