using KvStore.Client.Internal.Keys;
using KvStore.Client.Transactions;
using KvStore.Shared.Versions;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Updates;

/// <summary>
/// Commits a transaction with atomic updates or integer conditions when the cluster version is too low to support them.
/// It reads the keys, computes the outcome in the client, and commits it if the keys have not changed
/// (compare-and-swap).
/// </summary>
internal static class UpdateFallback
{
    /// <summary>
    /// The maximum number of times that the retry delay doubles. The limit is low, because a caller that pauses longer
    /// than the other writers of a key would keep losing to them.
    /// </summary>
    private const int BackoffStepsMax = 3;

    public static bool IsNeeded(KvClient client, V1.TransactionRequest request) =>
        !client.Dispatcher.Topology.Supports(ClusterFeature.AtomicUpdates) && UsesUpdates(request);

    /// <param name="view">The keyspace, whose prefix is ignored.</param>
    /// <param name="request">The transaction, with the keys as they are stored.</param>
    /// <param name="options">The options of the commit.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public static async ValueTask<KvTransactionResult> CommitAsync(KvKeyspace view, V1.TransactionRequest request,
        KvWriteOptions? options, CancellationToken cancellationToken)
    {
        var (client, dispatcher) = (view.Client, view.Client.Dispatcher);
        var keyspace = new KvKeyspace(client, view.Name, KeyPrefix.None);
        var timeout = client.TimeoutOf(options?.Timeout);
        var deadline = dispatcher.DeadlineAfter(timeout);
        if (!CanEmulate(request))
            await client.RequireAsync(ClusterFeature.AtomicUpdates, timeout, cancellationToken).ConfigureAwait(false);
        else if (dispatcher.Topology.ClusterVersion == 0)
            await client.SupportsAsync(ClusterFeature.AtomicUpdates, timeout, cancellationToken).ConfigureAwait(false);
        var named = request.Compares.Where(compare => compare.HasInteger).Select(compare => compare.Key)
            .Concat(Operations(request).Where(IsUpdate).Select(operation => operation.Put.Key))
            .Select(key => new KvBytes(key.Memory)).Distinct().ToList();
        var keys = named;
        for (var conflicts = 0; !dispatcher.Topology.Supports(ClusterFeature.AtomicUpdates); conflicts++)
        {
            var entries = await MultiKeyReader
                .GetEachAsync(keyspace, keys, new KvReadOptions { Timeout = TimeLeft() }, cancellationToken)
                .ConfigureAwait(false);
            var attempt = new EmulatedTransaction(request, entries);
            var result = await SendAsync(attempt.Request).ConfigureAwait(false);
            if (result.Succeeded) return attempt.Translate(result);
            // In the next attempt, also read the new keys that a KvUpdate.NumberedPut would have created. This attempt
            // assumed that they do not exist, and it may have failed because one of them does.
            keys = [.. named.Union(attempt.UsedKeys)];
            if (conflicts == 0) continue;
            // After repeated conflicts, refresh the cluster map. If the cluster has been upgraded in the meantime, the
            // nodes can apply the updates themselves, without conflicts.
            if (conflicts == BackoffStepsMax) _ = dispatcher.Topology.RefreshAsync();
            await Task.Delay(dispatcher.Pause(Math.Min(conflicts - 1, BackoffStepsMax)), client.Options.TimeProvider,
                cancellationToken).ConfigureAwait(false);
        }
        return await SendAsync(request).ConfigureAwait(false);

        ValueTask<KvTransactionResult> SendAsync(V1.TransactionRequest transaction) =>
            new KvTransaction(keyspace, transaction)
                .CommitAsync((options ?? new()) with { Timeout = TimeLeft() }, cancellationToken);

        TimeSpan TimeLeft() => dispatcher.Now is var now && now < deadline
            ? TimeSpan.FromMilliseconds((double)dispatcher.MillisecondsUntil(deadline, now))
            : throw new KvTimeoutException(
                $"update: no attempt succeeded within {FailureTranslation.Seconds(timeout)}; nothing changed. Updates "
                + "can conflict until kvctl cluster upgrade has been run.", KvOutcome.NotApplied);
    }

    private static bool CanEmulate(V1.TransactionRequest request) =>
        !request.Compares.Any(compare => compare is { HasInteger: true, HasEnd: true })
        && !Operations(request).Any(NestsUpdates);

    private static bool UsesUpdates(V1.TransactionRequest request) =>
        request.Compares.Any(compare => compare.HasInteger)
        || Operations(request).Any(operation => IsUpdate(operation) || NestsUpdates(operation));

    private static bool IsUpdate(V1.TransactionOperation operation) => operation.Put?.Update is not null;

    private static bool NestsUpdates(V1.TransactionOperation operation) =>
        operation.Transaction is { } nested && UsesUpdates(nested);

    private static IEnumerable<V1.TransactionOperation> Operations(V1.TransactionRequest request) =>
        request.Success.Concat(request.Failure);
}
