using KvStore.Protocol.V1;

namespace KvStore.Client;

/// <summary>A condition in a range that only an operator or the application can change.</summary>
/// <param name="Kind">The condition.</param>
/// <param name="Prefix">The prefix to spread, or empty if spreading would not help.</param>
/// <param name="Bytes">The estimated size of a large prefix, and otherwise 0.</param>
/// <param name="Command">The kvctl command that spreads the prefix, or empty.</param>
public sealed record KvRangeAdvice(KvRangeAdviceKind Kind, KvBytes Prefix, long Bytes, string Command)
{
    internal static KvRangeAdvice From(RangeAdvice advice) =>
        new((KvRangeAdviceKind)advice.Kind, advice.Prefix.ToByteArray(), (long)advice.Bytes, advice.Command);
}
