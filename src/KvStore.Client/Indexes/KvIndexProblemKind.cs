namespace KvStore.Client.Indexes;

/// <summary>The kind of a <see cref="KvIndexProblem"/>.</summary>
public enum KvIndexProblemKind
{
    /// <summary>The record lacks an entry. A repair adds it.</summary>
    MissingEntry = 1,
    /// <summary>An entry names a record that does not have its values. A repair deletes it.</summary>
    StaleEntry = 2,
    /// <summary>Two records have the same values in a unique index. Change or delete one of them.</summary>
    Duplicate = 3,
    /// <summary>The record is not JSON, has a field of the wrong type, or exceeds a limit. Change it.</summary>
    InvalidRecord = 4,
}
