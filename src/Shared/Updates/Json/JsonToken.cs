namespace KvStore.Shared.Updates.Json;

/// <summary>The position of one value in a JSON text. Tokens are listed in the order of their starts.</summary>
/// <param name="ItemStart">The offset of the name of an object's member, or of any other value's start.</param>
/// <param name="Start">The offset of the value's first byte.</param>
/// <param name="End">The offset after the value's last byte.</param>
/// <param name="Next">The index of the first token after the value and everything nested in it.</param>
internal readonly record struct JsonToken(int ItemStart, int Start, int End, int Next);
