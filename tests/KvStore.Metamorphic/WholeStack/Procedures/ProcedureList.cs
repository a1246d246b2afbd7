using KvStore.Metamorphic.WholeStack.World;

namespace KvStore.Metamorphic.WholeStack.Procedures;

/// <summary>Assigns a procedure to each seed.</summary>
internal static class ProcedureList
{
    private static readonly ProcedureKind
        Incidents = new("incident", world => new Incident(world)),
        Upgrades = new("upgrade", world => new Upgrade(world)),
        Drains = new("drain", world => new Drain(world), HasSpareNodes: true),
        Adds = new("add", world => new Addition(world)),
        Replaces = new("replace", world => new Replacement(world)),
        Recovers = new("recover", world => new Recovery(world), HasSpareNodes: true),
        Restores = new("restore", world => new Restore(world)),
        Promotes = new("promote", world => new Standby(world, switchesOver: false)),
        SwitchesOver = new("switchover", world => new Standby(world, switchesOver: true));

    /// <summary>Consecutive seeds take these procedures in turn.</summary>
    private static readonly ProcedureKind[] Turns =
    [
        Incidents, Upgrades, Drains, Adds, Replaces, Recovers, Restores, Promotes, SwitchesOver, Recovers,
        Incidents, Restores, Drains, Promotes, Replaces, Recovers, Restores, Promotes, SwitchesOver,
        Recovers with { HasSpareNodes = false },
    ];

    /// <summary>The operator does nothing. No seed selects this.</summary>
    public static ProcedureKind None { get; } = new("no procedure", world => new Procedure(world));

    public static IEnumerable<string> Names => Turns.Select(kind => kind.Name).Distinct();

    public static ProcedureKind Of(ulong seed) => Turns[seed % (ulong)Turns.Length];
}

/// <param name="HasSpareNodes">Whether the cluster has more nodes than a group has voters.</param>
internal sealed record ProcedureKind(string Name, Func<StackWorld, Procedure> Create, bool HasSpareNodes = false);
