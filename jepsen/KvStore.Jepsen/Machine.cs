namespace KvStore.Jepsen;

/// <summary>The machine on which the runner and its nodes run.</summary>
internal static class Machine
{
    /// <summary>
    /// Whether other tests share the CPUs. The documented times are then not judged, and each time limit only detects a
    /// stall.
    /// </summary>
    public static bool IsBusy { get; } = Environment.GetEnvironmentVariable("KV_BUSY_MACHINE") == "yes";
}
