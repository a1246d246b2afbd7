using System.Text.Json.Nodes;

namespace KvStore.Cli.Kubernetes;

/// <summary>The state of one node's pod, as needed for a rolling restart.</summary>
/// <param name="Name">The pod's name.</param>
/// <param name="Uid">Distinguishes the pod from its replacement. It is empty unless the state is known.</param>
/// <param name="State">The pod's readiness.</param>
/// <param name="IsOutdated">Whether the pod was created from an earlier template.</param>
internal sealed record NodePod(string Name, string Uid, NodePodState State, bool IsOutdated)
{
    private const int RestartsMax = 3;

    public bool IsRunning => State is NodePodState.Ready or NodePodState.NotReady;

    public static async Task<NodePod> ReadAsync(KubernetesApi api, HelmRelease release, int ordinal,
        CancellationToken cancellationToken)
    {
        var set = await api.GetAsync($"{release.StatefulSets}/{release.Node(ordinal)}", cancellationToken);
        var name = release.Pod(ordinal);
        var pod = await api.FindAsync($"{release.Pods}/{name}", cancellationToken);
        // Treat the pod as changing until the controller has observed the StatefulSet's new template, because until
        // then the StatefulSet's status still names the previous revision.
        if (pod?["metadata"] is not { } metadata || metadata["deletionTimestamp"] is not null
            || (long?)set["status"]?["observedGeneration"] != (long?)set["metadata"]!["generation"])
            return new NodePod(name, "", NodePodState.Changing, IsOutdated: false);
        return new NodePod(name, (string)metadata["uid"]!, StateOf(pod["status"]),
            (string?)metadata["labels"]!["controller-revision-hash"] != (string?)set["status"]!["updateRevision"]);
    }

    private static NodePodState StateOf(JsonNode? status)
    {
        if (Items("conditions").Any(each => (string?)each!["type"] == "Ready" && (string?)each["status"] == "True"))
            return NodePodState.Ready;
        if (Items("containerStatuses").Any(each => (string?)each!["name"] == "node"
            && each["state"]?["running"] is not null)) return NodePodState.NotReady;
        return Items("initContainerStatuses").Concat(Items("containerStatuses")).Any(container =>
            (int?)container!["restartCount"] >= RestartsMax
            && (string?)container["state"]?["waiting"]?["reason"] == "CrashLoopBackOff")
            ? NodePodState.Crashing : NodePodState.Stopped;

        JsonArray Items(string list) => status?[list]?.AsArray() ?? [];
    }
}
