namespace KvStore.Node.Measures;

/// <summary>A condition in a range that only an operator or the application can change.</summary>
/// <param name="Kind">The condition.</param>
/// <param name="Prefix">The prefix whose keys should be allowed to spread over several ranges, or empty if that would
/// not help.</param>
/// <param name="Bytes">The estimated size of a large prefix, and otherwise 0.</param>
public sealed record RangeAdvice(RangeAdviceKind Kind, ReadOnlyMemory<byte> Prefix = default, long Bytes = 0);
