using Google.Protobuf;

namespace KvStore.Node.Transactions.Turns;

/// <summary>The start of a turn.</summary>
/// <param name="Turn">The value for the <c>turn</c> field of the commit.</param>
/// <param name="IsContended">Whether the turns before this one have mostly written the key.</param>
/// <param name="PendingValues">The values that commits in progress will store if they succeed.</param>
internal sealed record TurnGrant(ulong Turn, bool IsContended,
    IReadOnlyDictionary<ByteString, ByteString> PendingValues);
