namespace KvStore.Protocol.Surveys;

/// <summary>
/// The result of querying all nodes. Every node is in exactly one of the two lists, and both are ordered by node id.
/// </summary>
internal sealed record NodeAnswers<T>(IReadOnlyList<(ulong Node, T Value)> Answers, IReadOnlyList<MissingNode> Missing);
