namespace KvStore.Node.Scrubbing;

/// <summary>A corrupt file, what is wrong with it, and what the node or the operator does about it.</summary>
internal sealed record ScrubFinding(string Path, string Problem, string Remedy);
