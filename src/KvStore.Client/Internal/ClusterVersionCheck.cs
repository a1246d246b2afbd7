namespace KvStore.Client.Internal;

/// <summary>
/// Checks that the cluster supports transactions across ranges and snapshots. The client must check before it sends a
/// request, because nodes of earlier releases ignore unknown fields.
/// </summary>
internal sealed class ClusterVersionCheck(KvClient client)
{
    public const uint Required = 3;

    /// <summary>Whether a node has already reported the required version. The cluster version never falls.</summary>
    public bool IsKnownToPass => client.Dispatcher.Topology.ClusterVersion >= Required;

    /// <exception cref="KvPreconditionFailedException">The cluster version is too low.</exception>
    public async ValueTask RequireAsync(string feature, TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (await PassesAsync(feature, timeout, cancellationToken).ConfigureAwait(false)) return;
        throw new KvPreconditionFailedException(
            $"{feature} requires cluster version {Required}, but the cluster has version "
            + $"{client.Dispatcher.Topology.ClusterVersion}. Upgrade all nodes, then run kvctl cluster upgrade");
    }

    /// <exception cref="KvException">No node returned the cluster map.</exception>
    public async ValueTask<bool> PassesAsync(string feature, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var dispatcher = client.Dispatcher;
        var deadline = dispatcher.DeadlineAfter(timeout);
        for (var (maps, failures) = (0, 0); !IsKnownToPass && !dispatcher.MayRefuseAfter(maps);)
        {
            ObjectDisposedException.ThrowIf(client.IsDisposed, client);
            var failure = await dispatcher.Topology.RefreshAsync().WaitAsync(cancellationToken).ConfigureAwait(false);
            if (failure is null) maps++;
            else if (failure.IsFinal || dispatcher.Now >= deadline)
                throw FailureTranslation.ToException(failure,
                    $"{feature} could not check the cluster version: {failure.Message}", KvOutcome.NotApplied);
            else
                await Task.Delay(dispatcher.Pause(failures++), client.Options.TimeProvider, cancellationToken)
                    .ConfigureAwait(false);
        }
        return IsKnownToPass;
    }
}
