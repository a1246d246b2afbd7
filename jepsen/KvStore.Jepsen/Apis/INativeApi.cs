using Google.Protobuf;

namespace KvStore.Jepsen.Apis;

/// <summary>
/// An API that has KvStore's own leases and locks. The puts of its transactions can also have a lease, a TTL or a JSON
/// Merge Patch.
/// </summary>
internal interface INativeApi : ITransactionApi
{
    /// <summary>Grants a lease in the group that stores the locks.</summary>
    Task<ulong> GrantAsync(ulong ttlMilliseconds);

    /// <summary>Acquires a lock, or joins its queue and returns.</summary>
    Task ClaimAsync(string name, ulong lease, ByteString value);
}
