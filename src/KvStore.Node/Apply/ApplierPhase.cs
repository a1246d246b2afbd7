namespace KvStore.Node.Apply;

/// <summary>Determines who owns the state and the store of a <see cref="ReplicaApplier"/>.</summary>
internal enum ApplierPhase
{
    /// <summary>The apply worker runs jobs as they arrive.</summary>
    Running,

    /// <summary>A <see cref="SlowApplyWorker"/> is applying entries, and the apply worker only queues jobs.</summary>
    OnSlowWorker,

    /// <summary>A snapshot is replacing the state. Jobs are queued, and readers find no state.</summary>
    Detached,
}
