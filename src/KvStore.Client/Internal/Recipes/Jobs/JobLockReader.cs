using KvStore.Client.Internal.Locks;
using KvStore.Protocol.Queues;

namespace KvStore.Client.Internal.Recipes.Jobs;

/// <summary>Reads the locks of jobs in the scope of their workers. It writes nothing. Not thread-safe.</summary>
/// <param name="client">The client.</param>
/// <param name="scopeKey">The key of the <see cref="JobLockScope"/>.</param>
internal sealed class JobLockReader(IKvClient client, string scopeKey)
{
    private HeldLocks? _locks;
    private bool _isDenied;

    /// <summary>Makes the next call read the scope again, because the keyspace may have been replaced.</summary>
    public void ForgetScope() => _locks = null;

    /// <returns>The locks that are held, or null if the client cannot read them or their scope.</returns>
    public async Task<HashSet<string>?> FindHeldAsync(IReadOnlyList<string> locks, CancellationToken cancellationToken)
    {
        if (_isDenied) return null;
        try
        {
            _locks ??= await OpenAsync(cancellationToken).ConfigureAwait(false);
            return await _locks.FindAsync(locks, cancellationToken).ConfigureAwait(false);
        }
        catch (KvPermissionDeniedException e) when (e.IsDeniedByRole)
        {
            _isDenied = true;
            return null;
        }
    }

    private async Task<HeldLocks> OpenAsync(CancellationToken cancellationToken)
    {
        var own = ClientConnection.Of(client);
        var scope = (await LockKeyspace.ReadAsync(own, cancellationToken).ConfigureAwait(false)).IsScopeFixed
            ? KvLockScope.Keyspace
            : await JobLockScope.ReadAsync(own, scopeKey, cancellationToken).ConfigureAwait(false);
        var (text, calls) = (scope is { } known ? JobLockScope.TextOf(known) : null, new LockCalls(own));
        return new(HeldLocks.SuffixesOf(own.Options.DefaultKeyspace, text), async (name, token) =>
            await calls.DescribeAsync(own.Prefix + name, 1, token).ConfigureAwait(false) is { Holder: not null });
    }
}
