namespace KvStore.Client.Internal.Edits;

/// <summary>The message is an undeclared member that the edit could lose, or give to the wrong element.</summary>
internal sealed class UnclearElementException(string member) : Exception(member);
