namespace KvStore.Shared.Updates;

/// <summary>
/// An invisible cause for which a value is not an integer or not JSON. The numbers are those of
/// <c>kvstore.v1.IntegerFlaw</c>. They are stored and hashed, so they must never change.
/// </summary>
internal enum ValueFlaw
{
    Other = 0,
    Empty = 1,
    TrailingNewline = 2,
    Whitespace = 3,
    ByteOrderMark = 4,
}
