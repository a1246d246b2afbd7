namespace KvStore.Metamorphic;

/// <summary>The runs differ, or a relation that must hold within one run is broken.</summary>
internal sealed class ViolationException(string message) : Exception(message);
