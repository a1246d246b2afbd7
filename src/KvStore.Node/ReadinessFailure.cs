namespace KvStore.Node;

/// <summary>Why a node does not serve clients: a cause for programs, and a text for operators.</summary>
public sealed record ReadinessFailure(NodeErrorReason Cause, string Text);
