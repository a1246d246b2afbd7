namespace KvStore.Server.Stalls;

/// <summary>The cause of a stall. The names, in snake case, are the values of a metric label.</summary>
internal enum StallCause
{
    GarbageCollection,
    /// <summary>The thread was ready to run, but other threads or a CPU quota kept it waiting.</summary>
    CpuWait,
    /// <summary>A sync, a write or a read.</summary>
    Disk,
    PageFault,
    /// <summary>The CPU time of applying entries.</summary>
    Apply,
    /// <summary>The CPU time of any other worker.</summary>
    Cpu,
    /// <summary>The thread was blocked during an iteration, and no other cause explains it.</summary>
    Lock,
    /// <summary>A timer fired late, and no other cause explains it: the process or the machine was stopped.</summary>
    Suspended,
}
