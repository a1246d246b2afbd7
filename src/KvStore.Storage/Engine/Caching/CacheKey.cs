namespace KvStore.Storage.Engine.Caching;

/// <summary>Identifies a record in a <see cref="RecordCache"/>.</summary>
/// <param name="Store">The number that <see cref="RecordCache.OpenStore"/> gave to the record's store.</param>
internal readonly record struct CacheKey(uint Store, RecordId Id)
{
    /// <summary>The lower 32 bits select the slot of a hash table, and the bits above them select the shard.</summary>
    public ulong Hash
    {
        get
        {
            var hash = Id.Revision.Value + Id.Incarnation.Value * 0xD6E8FEB86659FD93UL
                + ((ulong)Store << 32 | Id.Sub) * 0xC2B2AE3D27D4EB4FUL;
            hash = (hash ^ (hash >> 32)) * 0x9E3779B97F4A7C15UL;
            hash = (hash ^ (hash >> 29)) * 0xD6E8FEB86659FD93UL;
            return hash ^ (hash >> 32);
        }
    }
}
