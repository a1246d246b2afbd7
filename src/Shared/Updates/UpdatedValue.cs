namespace KvStore.Shared.Updates;

/// <summary>The result of applying an atomic update to a stored value.</summary>
/// <param name="Value">The value after the update.</param>
/// <param name="Number">The integer in that value, or 0 for a JSON document.</param>
/// <param name="Changed">Whether the value differs from the stored one, or the key did not exist.</param>
internal readonly record struct UpdatedValue(ReadOnlyMemory<byte> Value, long Number, bool Changed);
