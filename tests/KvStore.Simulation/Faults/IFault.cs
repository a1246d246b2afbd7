namespace KvStore.Simulation.Faults;

/// <summary>A kind of fault. <see cref="FaultList"/> lists all of them.</summary>
internal interface IFault
{
    /// <summary>The name in the trace and on the command line.</summary>
    string Name { get; }

    /// <summary>The frequency relative to other faults.</summary>
    int Weight { get; }

    /// <summary>The shortest duration that the plan gives this fault.</summary>
    TimeSpan TimeMin => TimeSpan.Zero;

    /// <summary>
    /// Injects the fault, and returns the action that ends it. Returns null, without any effect, if the fault is not
    /// possible now.
    /// </summary>
    Action? Begin(FaultScene scene);
}
