namespace KvStore.Client;

/// <summary>A change to one key.</summary>
/// <param name="Kind">Whether the key was written or deleted.</param>
/// <param name="Entry">The entry after the write. For a delete, only <see cref="KvEntry.Key"/> and
/// <see cref="KvEntry.ModRevision"/> (the revision of the delete) are set.</param>
/// <param name="Previous">The entry before this revision, if <see cref="KvWatchOptions.Previous"/> requests it. Null if
/// it was not requested or the key did not exist.</param>
public sealed record KvWatchEvent(KvWatchEventKind Kind, KvEntry Entry, KvEntry? Previous)
{
    /// <summary>The key decoded as UTF-8.</summary>
    public string KeyText => Entry.KeyText;

    /// <summary>The value decoded as UTF-8, or empty for a deleted key.</summary>
    public string ValueText => Entry.ValueText;

    /// <summary>The revision of the write, in the key's range.</summary>
    public ulong Revision => Entry.ModRevision;
}

/// <summary>The kind of change that an event reports.</summary>
public enum KvWatchEventKind
{
    /// <summary>The key's value was set.</summary>
    Put,
    /// <summary>The key was deleted explicitly, or because it expired or its lease was revoked.</summary>
    Delete,
}
