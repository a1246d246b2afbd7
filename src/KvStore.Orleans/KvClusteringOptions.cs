namespace KvStore.Orleans;

/// <summary>Options of the membership table. Silos and Orleans clients must use the same prefix.</summary>
public sealed class KvClusteringOptions : KvOrleansOptions;
