namespace KvStore.Metamorphic.WholeStack;

/// <summary>The settings of a stack simulation that replace the choices of its seed.</summary>
internal sealed record StackOptions
{
    public string? LastingFault { get; init; }

    /// <summary>The classes of the only workloads to run, or null to let the seed select them.</summary>
    public IReadOnlyList<Type>? Workloads { get; init; }

    /// <summary>Whether the operator carries out the seed's procedure.</summary>
    public bool HasProcedure { get; init; } = true;
}
