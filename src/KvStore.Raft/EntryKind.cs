namespace KvStore.Raft;

/// <summary>The type of an entry's payload. The numeric values are persisted and must never be reused.</summary>
public enum EntryKind : byte
{
    /// <summary>A state machine command, which is opaque to Raft.</summary>
    Normal = 1,
    /// <summary>The empty entry with which a leader starts its term (dissertation §6.4).</summary>
    TermStart = 2,
    /// <summary>The complete encoded <see cref="Configuration"/> that takes effect at this entry.</summary>
    ConfigurationChange = 3,
}
