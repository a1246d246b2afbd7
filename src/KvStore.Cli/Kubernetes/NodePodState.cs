namespace KvStore.Cli.Kubernetes;

internal enum NodePodState
{
    /// <summary>The StatefulSet controller has yet to create or replace the pod, or to observe its template.</summary>
    Changing,
    /// <summary>The node is running, so its replicas may be voting.</summary>
    NotReady,
    /// <summary>The node's process is not running.</summary>
    Stopped,
    /// <summary>A container has exited several times, and is waiting for its next start.</summary>
    Crashing,
    Ready,
}
