namespace KvStore.Cli.Kubernetes;

/// <summary>
/// Replaces the pods that have an outdated template, and returns when all pods are current and ready. A ready pod is
/// evicted only while all other pods are ready and every voting replica has caught up, so each group keeps its quorum.
/// Kubernetes' own rolling update checks neither the replicas nor the disruption budget.
/// </summary>
/// <param name="clusterProblem">Returns the reason why the cluster cannot tolerate a node restart, or null.</param>
internal sealed class RollingRestart(KubernetesApi api, HelmRelease release, IReadOnlyList<int> ordinals,
    Func<CancellationToken, Task<string?>> clusterProblem, TextWriter log)
{
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var wait = new LoggingPollDelay(log);
        while (await StepAsync(cancellationToken) is { } reason) await wait.PauseAsync(reason, cancellationToken);
    }

    /// <summary>Evicts the pods that may be evicted now. Returns what to wait for, or null when all is done.</summary>
    /// <exception cref="CommandException">A pod with the new template cannot start.</exception>
    public async Task<string?> StepAsync(CancellationToken cancellationToken)
    {
        var pods = await Task.WhenAll(
            ordinals.Select(ordinal => NodePod.ReadAsync(api, release, ordinal, cancellationToken)));
        List<NodePod> down = [.. pods.Where(pod => pod.State != NodePodState.Ready)];
        // Restart outdated pods that are down first, because the new template may fix them. If such a pod's node is
        // running but not ready, it can still be part of a quorum, so it is restarted only while all other pods are
        // ready.
        foreach (var pod in down.Where(pod => pod.IsOutdated && (down.Count == 1 || !pod.IsRunning)))
            await RestartAsync(pod, cancellationToken);
        if (down.Find(pod => pod is { State: NodePodState.Crashing, IsOutdated: false }) is { } crashing)
            throw new CommandException(ExitCode.Error, $"the pod {crashing.Name} keeps exiting, so no further pod is "
                + $"restarted; read kubectl logs {crashing.Name}, then correct the values or run helm rollback");
        var names = string.Join(", ", down.Select(pod => pod.Name));
        if (down.Count > 1 && down.Find(pod => pod is { IsOutdated: true, IsRunning: true }) is { } needed)
            return $"these pods are not ready: {names}; a quorum may depend on {needed.Name}, so if it needs the new "
                + $"values to become ready, restart it yourself with: kubectl delete pod {needed.Name}";
        if (down.Count > 0) return $"these pods are not ready: {names}";
        if (await clusterProblem(cancellationToken) is { } problem) return problem;
        if (pods.LastOrDefault(pod => pod.IsOutdated) is not { } next) return null;
        return await RestartAsync(next, cancellationToken)
            ? $"{next.Name} is stopping" : $"the disruption budget does not allow the eviction of {next.Name} yet";
    }

    private async Task<bool> RestartAsync(NodePod pod, CancellationToken cancellationToken)
    {
        // Evict a running pod, but delete a stopped pod directly. The disruption budget would forbid evicting several
        // stopped pods, although none of them contributes to a quorum.
        var isRestarted = pod.IsRunning ? await api.TryEvictAsync(release.Pods, pod.Name, pod.Uid, cancellationToken)
            : await api.TryDeleteAsync(release.Pods, pod.Name, pod.Uid, cancellationToken);
        if (isRestarted) log.WriteLine($"kvctl: restarting {pod.Name}");
        return isRestarted;
    }
}
