namespace KvStore.Protocol.Surveys;

/// <summary>Every listed node is in exactly one of the two lists. Both are ordered by node id.</summary>
internal sealed record NodeAnswers<T>(IReadOnlyList<(ulong Node, T Value)> Answers, IReadOnlyList<MissingNode> Missing);
