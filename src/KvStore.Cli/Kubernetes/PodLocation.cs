using System.Text.Json.Nodes;

namespace KvStore.Cli.Kubernetes;

/// <summary>Reads the zone and region of a pod from its Kubernetes node, whose labels a pod cannot mount.</summary>
internal static class PodLocation
{
    /// <summary>Returns the content of a configuration file of the server.</summary>
    /// <param name="labels">The label of each setting, such as <c>Zone</c>.</param>
    public static async Task<string> SettingsAsync(KubernetesApi api, string machine,
        IEnumerable<(string Setting, string Label)> labels, TextWriter log, CancellationToken cancellationToken)
    {
        var node = await api.GetAsync($"/api/v1/nodes/{Uri.EscapeDataString(machine)}", cancellationToken);
        var settings = new JsonObject();
        foreach (var (setting, label) in labels)
        {
            if ((string?)node["metadata"]!["labels"]?[label] is { Length: > 0 } value) settings[setting] = value;
            else log.WriteLine($"kvctl: {setting} is not set, because the node {machine} has no label {label}");
        }
        return settings.ToJsonString();
    }

    /// <summary>
    /// Rejects any additional pod of a node's StatefulSet. It would have the same node id, and could replace the first
    /// pod during a restart.
    /// </summary>
    /// <exception cref="CommandException">The pod is not the first of its StatefulSet.</exception>
    public static void RequireFirstPod(string pod)
    {
        if (!pod.EndsWith("-0", StringComparison.Ordinal))
            throw new CommandException(ExitCode.Error, $"the pod {pod} must not run, because each StatefulSet is one "
                + "node; scale the StatefulSet back to 1, and add nodes with helm upgrade --set replicas=N");
    }
}
