namespace KvStore.Client;

/// <summary>The result of verifying all data that one node stores.</summary>
/// <param name="Bytes">The number of bytes that were verified.</param>
/// <param name="Corruptions">The corrupt files. The list is empty if all data is intact.</param>
public sealed record KvVerification(long Bytes, IReadOnlyList<KvCorruption> Corruptions);
