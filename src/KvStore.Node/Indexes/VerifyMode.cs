namespace KvStore.Node.Indexes;

/// <summary>What a verification does with the differences that it finds.</summary>
internal enum VerifyMode { Report, Repair }
