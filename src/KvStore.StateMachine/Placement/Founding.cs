namespace KvStore.StateMachine.Placement;

/// <summary>The settings from which the initial cluster map is built.</summary>
internal sealed record Founding(string Token, IReadOnlyList<Founder> Founders, int DataGroups, int ReplicasPerGroup);
