namespace KvStore.Client.Transactions;

/// <summary>
/// One attempt of the transaction that <see cref="KvKeyspace.RunAsync"/> runs. Writes are buffered until the body
/// returns, and reads see the buffered writes. Thread-safe, so the body can read several keys concurrently.
/// </summary>
/// <remarks>
/// <para>
/// An entry that the attempt itself wrote has no revisions and no version yet, so these properties are 0. A scan sees
/// the writes that were buffered when its enumeration started. It conflicts with any concurrent change in the part of
/// the interval that the body has enumerated, including inserts and deletes.
/// </para>
/// <para>After the body has returned, every method throws <see cref="InvalidOperationException"/>.</para>
/// </remarks>
public interface IKvTransactionContext : IKvReader
{
    /// <summary>The number of this attempt, starting at 1.</summary>
    int Attempt { get; }

    /// <summary>Sets a key's value at the commit. The key and the value are copied.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="options">The key's lease or TTL. The other options cannot be set.</param>
    /// <exception cref="KvInvalidArgumentException">The key, the value or an option is invalid.</exception>
    void Put(KvBytes key, KvBytes value, KvWriteOptions? options = null);

    /// <summary>Deletes a key at the commit, if it exists.</summary>
    /// <exception cref="KvInvalidArgumentException">The key is invalid.</exception>
    void Delete(KvBytes key);

    /// <summary>Deletes the keys in an interval at the commit, except for those that the body puts later.</summary>
    /// <exception cref="KvInvalidArgumentException">Both bounds are empty, and the interval is not
    /// <see cref="KvRange.All"/>.</exception>
    void Delete(KvRange range);

    /// <summary>
    /// Reads an integer that is stored as decimal ASCII text, and puts the sum. A missing key counts as 0. Like any
    /// read, it conflicts with a concurrent write of the key. If you do not need the sum, use <see cref="AddAsync"/>.
    /// </summary>
    /// <param name="key">The key.</param>
    /// <param name="delta">The amount to add, which may be negative.</param>
    /// <param name="options">The options, as for <see cref="Put"/>. By default, the key keeps its TTL or lease.</param>
    /// <param name="cancellationToken">Cancels the read.</param>
    /// <returns>The new value.</returns>
    /// <exception cref="KvPreconditionFailedException">The value is not a signed 64-bit integer, or the sum would
    /// overflow.</exception>
    ValueTask<long> IncrementAsync(KvBytes key, long delta = 1, KvWriteOptions? options = null,
        CancellationToken cancellationToken = default);

    /// <summary>
    /// Adds to an integer at the commit, without reading it, so concurrent additions never conflict. A missing key
    /// counts as 0. If the value is not a signed 64-bit integer or the final sum would overflow, the transaction fails
    /// with <see cref="KvPreconditionFailedException"/>.
    /// </summary>
    /// <inheritdoc cref="IncrementAsync" path="/param"/>
    async ValueTask AddAsync(KvBytes key, long delta = 1, KvWriteOptions? options = null,
        CancellationToken cancellationToken = default) =>
        await IncrementAsync(key, delta, options, cancellationToken).ConfigureAwait(false);

    /// <summary>
    /// Applies an atomic update at the commit, without reading the key, so concurrent updates never conflict. If the
    /// update is refused, <see cref="KvKeyspace.RunAsync"/> throws and nothing is written.
    /// </summary>
    /// <remarks>
    /// <para>The client reads the key and computes the update itself if the body also reads the key, reads a key that a
    /// numbered put may create, or writes the key twice. The transaction can then conflict, as after any read. Repeated
    /// numbered puts with the same prefix and options need no read.</para>
    /// <para>A put or delete that would overwrite the result of the update throws
    /// <see cref="KvInvalidArgumentException"/>, unless the body has read the key in between.</para>
    /// </remarks>
    /// <param name="key">The key. For a numbered put, it is the counter.</param>
    /// <param name="update">The update.</param>
    /// <param name="options">A new lease or TTL for the key. The other options cannot be set.</param>
    /// <param name="cancellationToken">Cancels the read, if one is needed.</param>
    ValueTask UpdateAsync(KvBytes key, KvUpdate update, KvWriteOptions? options = null,
        CancellationToken cancellationToken = default) =>
        throw new NotSupportedException($"{GetType().Name} does not implement {nameof(UpdateAsync)}.");
}
