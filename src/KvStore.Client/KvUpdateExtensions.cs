using KvStore.Client.Transactions;

namespace KvStore.Client;

/// <summary>Runs a single atomic update on a client, a keyspace or a prefix view.</summary>
public static class KvUpdateExtensions
{
    /// <summary>Applies an atomic update to a key exactly once, even if the client has to retry it.</summary>
    /// <param name="keys">The client or keyspace.</param>
    /// <param name="key">The key. For a numbered put, it is the counter.</param>
    /// <param name="update">The update.</param>
    /// <param name="options">The fence, the timeout, and a new lease or TTL for the key.</param>
    /// <param name="cancellationToken">Cancels the call, which may still take effect.</param>
    /// <exception cref="KvPreconditionFailedException">The update cannot be applied to the stored value, or exceeds a
    /// limit. Nothing was changed, and <see cref="KvException.Reason"/> gives the cause.</exception>
    /// <exception cref="KvInvalidArgumentException">A patch or an option is invalid.</exception>
    /// <exception cref="KvException">The call failed as described for <see cref="KvTransaction.CommitAsync"/>.
    /// </exception>
    public static async ValueTask<KvUpdateResult> UpdateAsync(this IKvOperations keys, KvBytes key, KvUpdate update,
        KvWriteOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(keys);
        var transaction = keys.Transaction().Then(KvOperation.UpdateWith(key, update, options));
        var commit = options is null
            ? null : options with { Lease = default, TimeToLive = null, KeepTimeToLive = false };
        var result = await transaction.CommitAsync(commit, cancellationToken).ConfigureAwait(false);
        return result.Update(0) with { Revision = result.Revision };
    }
}
