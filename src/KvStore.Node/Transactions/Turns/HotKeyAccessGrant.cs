using Google.Protobuf;

namespace KvStore.Node.Transactions.Turns;

/// <summary>The leader's permission for one transaction to update a contended key next.</summary>
/// <param name="Turn">The id of this permission, which the client sends in the <c>turn</c> field of its commit.</param>
/// <param name="IsContended">Whether most of the preceding transactions in the queue wrote the key.</param>
/// <param name="PendingValues">The values that commits in progress will store if they succeed.</param>
internal sealed record HotKeyAccessGrant(ulong Turn, bool IsContended,
    IReadOnlyDictionary<ByteString, ByteString> PendingValues);
