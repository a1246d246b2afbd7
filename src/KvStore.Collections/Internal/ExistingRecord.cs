namespace KvStore.Collections.Internal;

/// <summary>What a write does if a record with its primary key exists.</summary>
internal enum ExistingRecord
{
    Replace,
    Refuse,
}
