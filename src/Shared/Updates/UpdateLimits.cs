namespace KvStore.Shared.Updates;

/// <summary>
/// The limits of atomic updates. They must never change, because apply checks them and all replicas must agree.
/// </summary>
internal static class UpdateLimits
{
    /// <summary>The maximum size of a patch, and of a document before and after each operation of a patch.</summary>
    public const int JsonBytesMax = 1 << 20;

    /// <summary>The maximum number of arrays and objects that are nested in each other.</summary>
    public const int JsonDepthMax = 64;

    public const int PatchOperationsMax = 1000;

    /// <summary>
    /// The maximum number of bytes that the updates of one transaction process. A stored value counts when it is read
    /// and again for each operation of a JSON Patch, and a numbered put counts its new keys. Without this limit, a
    /// small request could take unbounded time and memory.
    /// </summary>
    public const int ProcessedBytesMax = 16 << 20;
}
