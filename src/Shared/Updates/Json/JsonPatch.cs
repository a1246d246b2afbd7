namespace KvStore.Shared.Updates.Json;

/// <summary>
/// Applies one operation of a JSON Patch (RFC 6902). It follows each path in one pass over the document, and each edit
/// replaces one span of the text.
/// </summary>
internal readonly struct JsonPatch(JsonText document, IndexedJson patch, PatchOperation operation)
{
    private UpdateRefusedException NotFound => new(UpdateFailure.PatchPathNotFound, operation.Index);

    /// <exception cref="UpdateRefusedException">The operation failed, or its result exceeds a limit.</exception>
    public void Apply()
    {
        switch (operation.Name)
        {
            case "add":
                Add(patch.BytesOf(operation.Value), patch.DepthOf(operation.Value));
                break;
            case "remove":
                Remove(Find(operation.Path));
                break;
            case "replace":
                Replace(Find(operation.Path), patch.BytesOf(operation.Value));
                CheckDepth(patch.DepthOf(operation.Value));
                break;
            case "copy" or "move":
                var source = Find(operation.From);
                if (operation.Name == "move" && operation.From == operation.Path) break;
                var (value, depth) = (document.BytesOf(source.Value).ToArray(), document.DepthOf(source.Value));
                if (operation.Name == "move") Remove(source);
                Add(value, depth);
                break;
            default:
                if (!JsonEquality.AreEqual(document, Find(operation.Path).Value, patch, operation.Value))
                    throw new UpdateRefusedException(UpdateFailure.PatchTestFailed, operation.Index);
                break;
        }
    }

    private void Add(ReadOnlySpan<byte> value, int depth)
    {
        var (place, segment) = Locate(operation.Path);
        var isInObject = segment is not null && document.IsObject(place.Parent);
        if (place.Exists && (isInObject || segment is null)) Replace(place, value);
        else if (place.Exists) document.Splice(place.Value, place.Value, [.. value, (byte)',']);
        else if (isInObject) Append(place, [.. JsonStrings.Encode(segment!), (byte)':', .. value]);
        else if (segment == "-" || IndexOf(segment!) == place.Index) Append(place, value);
        else throw NotFound;
        CheckDepth(depth);
    }

    private void Append(Place end, ReadOnlySpan<byte> item)
    {
        if (end.Index == 0) document.Splice(end.Parent + 1, end.Parent + 1, item);
        else document.Splice(end.PreviousEnd, end.PreviousEnd, [(byte)',', .. item]);
    }

    /// <summary>Removes an item with the separator after it, or the last item with the separator before it.</summary>
    private void Remove(Place place)
    {
        var end = document.EndOf(place.Value);
        var next = document.NextItem(end);
        if (document.IsItem(next)) document.Splice(place.Item, next, []);
        else document.Splice(place.Index == 0 ? place.Item : place.PreviousEnd, end, []);
    }

    private void Replace(Place place, ReadOnlySpan<byte> value) =>
        document.Splice(place.Value, document.EndOf(place.Value), value);

    /// <summary>Checks the depth of the document after a value of the given depth was stored at the path.</summary>
    private void CheckDepth(int depth)
    {
        if (operation.Path.AsSpan().Count('/') + depth > UpdateLimits.JsonDepthMax)
            throw new UpdateRefusedException(UpdateFailure.JsonTooDeep);
    }

    private Place Find(string pointer) => Locate(pointer).Place is { Exists: true } place ? place : throw NotFound;

    /// <summary>Follows a pointer, of which only the last segment may be missing from the document.</summary>
    /// <returns>The place and the last segment, which is null for the root.</returns>
    private (Place Place, string? Segment) Locate(string pointer)
    {
        var place = new Place(Parent: -1, Index: 0, PreviousEnd: -1, document.Root, document.Root);
        string? segment = null;
        for (int slash = 0, end; slash < pointer.Length; slash = end)
        {
            if (!place.Exists || !(document.IsObject(place.Value) || document.IsArray(place.Value))) throw NotFound;
            end = pointer.IndexOf('/', slash + 1) is >= 0 and var next ? next : pointer.Length;
            segment = pointer[(slash + 1)..end]
                .Replace("~1", "/", StringComparison.Ordinal).Replace("~0", "~", StringComparison.Ordinal);
            place = Child(place.Value, segment);
        }
        return (place, segment);
    }

    private Place Child(int parent, string segment)
    {
        var (text, wanted) = (document, IndexOf(segment));
        var name = text.IsObject(parent) ? JsonStrings.Encode(segment) : null;
        var (index, previousEnd) = (0, -1);
        for (var item = text.FirstItem(parent); text.IsItem(item); item = text.NextItem(previousEnd), index++)
        {
            var value = name is null ? item : text.ValueOf(item);
            if (name is null ? index == wanted : JsonStrings.AreEqual(text.Span[item..], name))
                return new(parent, index, previousEnd, item, value);
            previousEnd = text.EndOf(value);
        }
        return new(parent, index, previousEnd, Item: -1, Value: -1);
    }

    /// <summary>
    /// Parses an array index, which has no sign and no leading zero. Returns -1 for any other segment, and for an index
    /// that is too long for any document.
    /// </summary>
    private static int IndexOf(string segment) =>
        segment is { Length: > 0 and <= 9 } and not ['0', _, ..] && segment.All(char.IsAsciiDigit)
            ? segment.Aggregate(0, (index, digit) => 10 * index + (digit - '0')) : -1;

    /// <summary>An item of an array or object, or the place after the last one if the item does not exist.</summary>
    /// <param name="Parent">The offset of the array or object.</param>
    /// <param name="Index">The number of earlier items.</param>
    /// <param name="PreviousEnd">The offset after the previous item, if there is one.</param>
    /// <param name="Item">The offset of a member's name, or of an element.</param>
    /// <param name="Value">The offset of the value, or -1.</param>
    private readonly record struct Place(int Parent, int Index, int PreviousEnd, int Item, int Value)
    {
        public bool Exists => Value >= 0;
    }
}
