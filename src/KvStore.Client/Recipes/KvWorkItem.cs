using KvStore.Client.Internal;
using KvStore.Client.Locks;
using KvStore.Client.Transactions;

namespace KvStore.Client.Recipes;

/// <summary>
/// A job that the caller holds until it is completed, disposed or <see cref="Lost"/>. Pass <see cref="Fence"/> with the
/// job's writes, so that they are rejected once another worker has the job. Thread-safe.
/// </summary>
public sealed class KvWorkItem : IAsyncDisposable
{
    private readonly IKvClient _client;
    private readonly KvBytes _key;
    private readonly KvLock _held;

    internal KvWorkItem(IKvClient client, string id, KvEntry entry, KvLock held, long attempt) =>
        (_client, _key, _held, Id, Payload, Attempt) = (client, entry.Key, held, id, entry.Value, attempt);

    /// <summary>The job's id within its queue: 20 digits that sort in order of arrival.</summary>
    public string Id { get; }

    /// <summary>The payload that was enqueued.</summary>
    public KvBytes Payload { get; }

    /// <summary>
    /// The delivery count, starting at 1. A high count means that workers keep crashing on the job or abandoning it.
    /// </summary>
    public long Attempt { get; }

    /// <summary>The fence to pass in <see cref="KvWriteOptions.Fence"/> with the job's writes.</summary>
    public KvFence Fence => _held.Fence;

    /// <summary>
    /// A token that is cancelled before another worker can take the job. See <see cref="KvLock.Lost"/>.
    /// </summary>
    public CancellationToken Lost => _held.Lost;

    /// <summary>How long the caller is guaranteed to hold the job without another renewal.</summary>
    public TimeSpan SafeFor => _held.SafeFor;

    /// <summary>
    /// Removes the job from the queue. To apply effects exactly once with the removal, use
    /// <see cref="CompleteAsync(IEnumerable{KvOperation}, CancellationToken)"/>.
    /// </summary>
    /// <exception cref="KvFencedException">The caller has lost the job, so another worker repeats the work. Nothing was
    /// changed.</exception>
    /// <exception cref="KvUnavailableException">No node responded before the timeout. The job is either completed or
    /// will be delivered again.</exception>
    public async Task CompleteAsync(CancellationToken cancellationToken = default)
    {
        await _client.DeleteAsync(_key, new KvWriteOptions { Fence = Fence }, cancellationToken)
            .ConfigureAwait(false);
        await _held.DisposeAsync().ConfigureAwait(false);
    }

    /// <summary>
    /// Removes the job from the queue and applies its effects in one transaction. The effects happen exactly once,
    /// however often the job was delivered.
    /// </summary>
    /// <param name="effects">Operations on any keys of the queue's keyspace. Below cluster version 3, the keys must
    /// start with <c>queue/</c>, such as <c>queue/NAME/done/ID</c>.</param>
    /// <param name="cancellationToken">Cancels the call. The transaction may still take effect.</param>
    /// <returns>
    /// The results of <paramref name="effects"/> in order, followed by the result of deleting the job.
    /// </returns>
    /// <exception cref="KvFencedException">The caller has lost the job or already completed it. Nothing was
    /// changed.</exception>
    /// <exception cref="KvNotColocatedException">The cluster version is below 3, and an effect is in another colocation
    /// unit. Nothing was changed, and the caller still holds the job.</exception>
    /// <exception cref="KvNotFoundException">The job was deleted from the queue. Nothing was changed.</exception>
    /// <exception cref="KvUnavailableException">No node responded before the timeout. Either the transaction took
    /// effect, or the job will be delivered again.</exception>
    public async Task<KvTransactionResult> CompleteAsync(IEnumerable<KvOperation> effects,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(effects);
        var transaction =
            _client.Transaction().When(KvCompare.Exists(_key)).Then(effects.Append(KvOperation.Delete(_key)));
        var result = await CommitAsync(transaction, cancellationToken).ConfigureAwait(false);
        if (!result.Succeeded) throw new KvNotFoundException($"complete job {Id}: the job was deleted from the queue");
        await _held.DisposeAsync().ConfigureAwait(false);
        return result;
    }

    /// <summary>Returns the job to the queue unless it was completed. Another worker can take it immediately.</summary>
    public ValueTask DisposeAsync() => _held.DisposeAsync();

    /// <summary>Commits across ranges if the cluster supports that, and otherwise within one colocation unit.</summary>
    private async Task<KvTransactionResult> CommitAsync(KvTransaction transaction, CancellationToken cancellationToken)
    {
        var fenced = new KvWriteOptions { Fence = Fence };
        // Another implementation does not reveal the cluster version, so the commit across ranges has to find out.
        var own = _client as KvClient;
        if (own is null || !new ClusterVersionCheck(own).IsKnownToPass)
        {
            try
            {
                return await transaction.CommitAsync(fenced, cancellationToken).ConfigureAwait(false);
            }
            catch (KvNotColocatedException)
            {
                // The cluster may have been upgraded since the client last fetched the map.
                if (own is not null && !await new ClusterVersionCheck(own)
                    .PassesAsync($"complete job {Id}", own.Options.Timeout, cancellationToken).ConfigureAwait(false))
                    throw;
            }
        }
        return await transaction.AcrossRanges().CommitAsync(fenced, cancellationToken).ConfigureAwait(false);
    }
}
