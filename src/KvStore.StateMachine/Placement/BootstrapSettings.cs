namespace KvStore.StateMachine.Placement;

/// <summary>The settings from which the initial cluster map is built.</summary>
internal sealed record BootstrapSettings(string Token, IReadOnlyList<InitialNode> Founders, int DataGroups,
    int ReplicasPerGroup);
