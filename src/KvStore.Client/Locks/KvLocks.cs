using System.Runtime.CompilerServices;
using KvStore.Client.Internal;
using KvStore.Client.Internal.Locks;

namespace KvStore.Client.Locks;

/// <summary>
/// Distributed locks with fencing tokens. Each acquisition receives a token that is greater than all earlier tokens of
/// the lock. As soon as another client has acquired the lock, every range rejects writes that carry an earlier token in
/// <see cref="KvWriteOptions.Fence"/>. Thread-safe.
/// </summary>
public sealed class KvLocks : IKvLocks
{
    private readonly KvClient _client;
    private readonly LockCalls _calls;

    internal KvLocks(KvClient client)
    {
        _client = client;
        _calls = new LockCalls(client);
    }

    internal KvClient Client => _client;

    /// <summary>
    /// Waits until the caller holds the lock. Waiters are served in order of arrival. By default, the lock's lease is
    /// renewed until the lock is released.
    /// </summary>
    /// <param name="name">The lock's name, 1 to 1,024 bytes of UTF-8.</param>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <param name="cancellationToken">Cancels the wait and removes the caller from the queue.</param>
    /// <exception cref="KvTimeoutException">The lock was not acquired within
    /// <see cref="KvLockOptions.Wait"/>, or its lease kept expiring before it could be returned.</exception>
    /// <exception cref="KvUnavailableException">No node responded within
    /// <see cref="KvClientOptions.Timeout"/>.</exception>
    /// <exception cref="KvResourceExhaustedException">The lock already has 10,000 waiters, or there are too many
    /// locks.</exception>
    /// <exception cref="KvInvalidArgumentException">An argument is outside its limits.</exception>
    public async Task<KvLock> AcquireAsync(string name, KvLockOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        options ??= new();
        return await ClaimAsync(name, options, options.Wait, cancellationToken).ConfigureAwait(false)
            ?? throw new KvTimeoutException(
                $"acquire lock '{name}': another client still held the lock after "
                + $"{FailureTranslation.Seconds(options.Wait ?? default)}");
    }

    /// <summary>Acquires the lock if it is free, without waiting.</summary>
    /// <returns>The lock, or null if it has another holder, or if an unavailable group may still accept its previous
    /// fencing token. After a release, the call waits until the available groups have removed that token.</returns>
    /// <inheritdoc cref="AcquireAsync"/>
    public Task<KvLock?> TryAcquireAsync(string name, KvLockOptions? options = null,
        CancellationToken cancellationToken = default) =>
        ClaimAsync(name, options ?? new(), TimeSpan.Zero, cancellationToken);

    /// <summary>
    /// Returns the holder of a lock, its waiters, and the groups that must reject the previous token before the next
    /// one is issued.
    /// </summary>
    /// <param name="name">The lock's name.</param>
    /// <param name="waitingMax">The maximum number of waiters to list, from 1 to 10,000.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="KvUnavailableException">No node responded before the timeout.</exception>
    public Task<KvLockDescription> DescribeAsync(string name, int waitingMax = 100,
        CancellationToken cancellationToken = default)
    {
        LockCalls.Check(name, default);
        ArgumentOutOfRangeException.ThrowIfLessThan(waitingMax, 1);
        return ReadAsync();

        async Task<KvLockDescription> ReadAsync()
        {
            var fullName = await _client.FullLockNameAsync(name, cancellationToken).ConfigureAwait(false);
            LockCalls.Check(fullName, default);
            return await _calls.DescribeAsync(fullName, waitingMax, cancellationToken).ConfigureAwait(false)
                with { Name = name };
        }
    }

    /// <summary>
    /// Lists the locks and elections in use that the caller may read, in the order of their names. Each description
    /// has the first five waiters. A client with a prefix lists only the locks under that prefix.
    /// </summary>
    /// <exception cref="KvUnavailableException">No node responded before the timeout.</exception>
    public async IAsyncEnumerable<KvLockDescription> ListAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        var names =
            LockNamespace.Of(_client, await LockNames.ScopeOfAsync(_client, cancellationToken).ConfigureAwait(false));
        var (after, more) = (_client.Prefix, true);
        while (more && after.StartsWith(_client.Prefix, StringComparison.Ordinal))
        {
            (var page, more) = await _calls.ListAsync(after, cancellationToken).ConfigureAwait(false);
            foreach (var description in page)
            {
                after = description.Name;
                if (names.RelativeName(after) is { } name) yield return description with { Name = name };
            }
        }
    }

    /// <summary>Returns a lock whose name and lease were still valid after it was granted, or null.</summary>
    internal Task<KvLock?> ClaimAsync(string name, KvLockOptions options, TimeSpan? wait,
        CancellationToken cancellationToken)
    {
        var acquisition = new LockAcquisition(_client, name, options, wait, cancellationToken);
        return acquisition.RunAsync(acquisition.ClaimAsync);
    }
}
