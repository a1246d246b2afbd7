namespace KvStore.Collections.Internal;

/// <summary>The state of a stored index. The names are part of the stored format.</summary>
internal enum IndexState
{
    /// <summary>Writers maintain the index, but older records may still be missing from it.</summary>
    Building,

    /// <summary>Writers maintain the index, and queries can use it.</summary>
    Ready,

    /// <summary>Writers ignore the index, and its entries are being deleted.</summary>
    Dropping,
}
