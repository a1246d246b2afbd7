namespace KvStore.Metamorphic;

/// <summary>
/// Thrown when the undisturbed and the disturbed run differ, or when an invariant is violated within one run.
/// </summary>
internal sealed class ViolationException(string message) : Exception(message);
