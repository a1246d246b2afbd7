namespace KvStore.Node.Indexes;

/// <summary>The ways in which an index can differ from its records. The numbers are those of kvstore.v1.</summary>
internal enum IndexProblemKind { MissingEntry = 1, StaleEntry = 2, Duplicate = 3, InvalidRecord = 4 }
