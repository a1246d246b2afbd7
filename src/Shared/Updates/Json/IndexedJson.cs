namespace KvStore.Shared.Updates.Json;

/// <summary>
/// The text of a patch, which is never edited. It finds a member and the end of an array or object in constant time,
/// so a document can be merged or compared with it in one pass, however deeply both are nested.
/// </summary>
/// <param name="bytes">The text.</param>
/// <param name="length">The length of the text.</param>
/// <param name="work">Counts the bytes that are scanned.</param>
/// <param name="members">The members of all objects.</param>
/// <param name="ends">At the offset of each array and object, the offset after its closing bracket.</param>
internal sealed class IndexedJson(byte[] bytes, int length, JsonWork work, MemberTable members, int[] ends)
    : JsonText(bytes, length, work)
{
    /// <summary>Returns the value of a member, or null if the owner is not an object or has no such member.</summary>
    /// <param name="owner">The object.</param>
    /// <param name="name">Text that starts with the member's name in quotes.</param>
    public int? Find(int owner, ReadOnlySpan<byte> name) =>
        IsObject(owner) && FirstItem(owner) is var first && IsItem(first) && members.Find(first, name) is { } member
            ? ValueOf(member) : null;

    /// <summary>Returns the values of an object's members or an array's elements, each with its item's start.</summary>
    public IEnumerable<(int Item, int Value)> ItemsOf(int container)
    {
        for (int item = FirstItem(container), value; IsItem(item); item = NextItem(EndOf(value)))
            yield return (item, value = IsObject(container) ? ValueOf(item) : item);
    }

    protected override int EndOfContainer(int container) => ends[container];
}
