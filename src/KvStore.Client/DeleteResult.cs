namespace KvStore.Client;

/// <summary>The result of a delete.</summary>
/// <param name="Existed">Whether the key existed.</param>
/// <param name="Revision">The range's revision after the delete. It is unchanged if the key did not exist.</param>
public readonly record struct DeleteResult(bool Existed, ulong Revision);
