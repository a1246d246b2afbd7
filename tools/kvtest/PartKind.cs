namespace KvStore.TestRunner;

/// <summary>How a part uses the machine, which decides when it runs and at which priority.</summary>
internal enum PartKind
{
    /// <summary>It is no test, and only has a budget. The schedule builds what its tests need.</summary>
    Build,
    RealTimeProject,
    /// <summary>Its tests mostly wait, so it runs beside the other projects.</summary>
    WaitingProject,
    /// <summary>Its tests have no deadlines, so it runs at a low priority.</summary>
    VirtualTimeProject,
    RealTimeScript,
    CompilingScript,
    VirtualTimeScript,
    /// <summary>It runs for a fixed time.</summary>
    FaultRun,
    /// <summary>It needs the build with planted bugs.</summary>
    LateFaultRun,
    /// <summary>It runs last, with nothing beside it.</summary>
    LoneFaultRun,
}
