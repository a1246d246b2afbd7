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
    /// <summary>The pods that were ready at some time during this run.</summary>
    private readonly HashSet<string> _served = [];

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var wait = new ReportedWait(log);
        while (await StepAsync(cancellationToken) is { } reason) await wait.PauseAsync(reason, cancellationToken);
    }

    /// <summary>Evicts the pods that may be evicted now. Returns what to wait for, or null when all is done.</summary>
    /// <exception cref="CommandException">A pod with the new template cannot start.</exception>
    public async Task<string?> StepAsync(CancellationToken cancellationToken)
    {
        var pods = await Task.WhenAll(
            ordinals.Select(ordinal => NodePod.ReadAsync(api, release, ordinal, cancellationToken)));
        _served.UnionWith(pods.Where(pod => pod.State == NodePodState.Ready).Select(pod => pod.Uid));
        List<NodePod> down = [.. pods.Where(pod => pod.State != NodePodState.Ready)];
        // The new template may be the repair for pods that were down from the start. A pod that became unready later
        // may only be waiting for an election, and must keep running while another pod is down.
        foreach (var pod in down.Where(pod => pod.IsOutdated && (down.Count == 1 || !_served.Contains(pod.Uid))))
            await EvictAsync(pod, cancellationToken);
        if (down.Find(pod => pod is { State: NodePodState.Crashing, IsOutdated: false }) is { } crashing)
            throw new CommandException(ExitCode.Error, $"the pod {crashing.Name} keeps exiting, so no further pod is "
                + $"restarted; read kubectl logs {crashing.Name}, then correct the values or run helm rollback");
        if (down.Count > 0) return $"these pods are not ready: {string.Join(", ", down.Select(pod => pod.Name))}";
        if (await clusterProblem(cancellationToken) is { } problem) return problem;
        if (pods.LastOrDefault(pod => pod.IsOutdated) is not { } next) return null;
        return await EvictAsync(next, cancellationToken)
            ? $"{next.Name} is stopping" : $"the disruption budget does not allow the eviction of {next.Name} yet";
    }

    private async Task<bool> EvictAsync(NodePod pod, CancellationToken cancellationToken)
    {
        if (!await api.TryEvictAsync(release.Pods, pod.Name, pod.Uid, cancellationToken)) return false;
        log.WriteLine($"kvctl: restarting {pod.Name}");
        return true;
    }
}
