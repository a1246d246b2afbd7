namespace KvStore.Linearizability.Search;

/// <summary>
/// Thrown when a search would exceed the memory budget. The search can resume after other searches have released
/// memory.
/// </summary>
internal sealed class MemoryBudgetException() : Exception("the memory limit of the check was reached");
