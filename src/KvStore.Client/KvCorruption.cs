namespace KvStore.Client;

/// <summary>A corrupt file on a node.</summary>
/// <param name="Path">The file or directory on that node.</param>
/// <param name="Problem">What is wrong with it.</param>
/// <param name="Remedy">What the cluster does about it, or what the operator has to do.</param>
public sealed record KvCorruption(string Path, string Problem, string Remedy);
