namespace KvStore.Cli.Kubernetes;

internal enum NodePodState
{
    /// <summary>The StatefulSet controller has yet to create or replace the pod, or to observe its template.</summary>
    Changing,
    NotReady,
    /// <summary>A container has exited several times, and is waiting for its next start.</summary>
    Crashing,
    Ready,
}
