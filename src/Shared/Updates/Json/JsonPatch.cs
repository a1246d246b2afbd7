namespace KvStore.Shared.Updates.Json;

/// <summary>
/// Applies the operations of a JSON Patch (RFC 6902). Each edit replaces one span of the text and parses the result,
/// which also checks its size and depth.
/// </summary>
internal static class JsonPatch
{
    /// <exception cref="UpdateRefusedException">The operation failed, or its result exceeds a limit.</exception>
    public static JsonValue Apply(JsonValue document, PatchOperation operation)
    {
        switch (operation.Name)
        {
            case "add":
                return Add(document, operation, operation.Value.Bytes);
            case "remove":
                return Remove(document, operation, operation.Path);
            case "replace":
                return Replace(Find(document, operation, operation.Path), operation.Value.Bytes);
            case "copy":
                return Add(document, operation, Find(document, operation, operation.From).Bytes);
            case "move":
                var moved = Find(document, operation, operation.From);
                return Enumerable.SequenceEqual(operation.From, operation.Path)
                    ? document : Add(Remove(document, operation, operation.From), operation, moved.Bytes);
            default:
                return JsonEquality.AreEqual(Find(document, operation, operation.Path), operation.Value)
                    ? document : throw new UpdateRefusedException(UpdateFailure.PatchTestFailed, operation.Index);
        }
    }

    private static JsonValue Add(JsonValue document, PatchOperation operation, ReadOnlySpan<byte> value)
    {
        if (operation.Path is not [.. var parentPath, var segment]) return Replace(document, value);
        var parent = Find(document, operation, parentPath);
        if (Child(parent, segment) is { } found)
            return parent.IsObject
                ? Replace(found, value) : Splice(document, found.Start, found.Start, [.. value, (byte)',']);
        if (parent.IsObject) return Append(parent, [.. JsonStrings.Encode(segment), (byte)':', .. value]);
        return parent.IsArray && (segment == "-" || IndexOf(segment) == parent.Items().Count())
            ? Append(parent, value) : throw NotFound(operation);
    }

    private static JsonValue Append(JsonValue parent, ReadOnlySpan<byte> item)
    {
        if (!parent.Items().Any()) return Splice(parent, parent.Start + 1, parent.Start + 1, item);
        var end = parent.Items().Last().End;
        return Splice(parent, end, end, [(byte)',', .. item]);
    }

    /// <summary>Removes an item with the separator after it, or the last item with the separator before it.</summary>
    private static JsonValue Remove(JsonValue document, PatchOperation operation, string[] path)
    {
        var parent = Find(document, operation, path[..^1]);
        var removed = Child(parent, path[^1]) ?? throw NotFound(operation);
        var start = removed.ItemStart;
        foreach (var item in parent.Items())
        {
            if (item.Start > removed.Start) return Splice(document, removed.ItemStart, item.ItemStart, []);
            if (item.Start < removed.Start) start = item.End;
        }
        return Splice(document, start, removed.End, []);
    }

    private static JsonValue Replace(JsonValue old, ReadOnlySpan<byte> value) => Splice(old, old.Start, old.End, value);

    /// <summary>Replaces the bytes [start, end) of the text that contains a value, and returns the new root.</summary>
    private static JsonValue Splice(JsonValue value, int start, int end, ReadOnlySpan<byte> replacement) =>
        JsonParser.Parse((byte[])[.. value.Text.Span[..start], .. replacement, .. value.Text.Span[end..]]);

    private static JsonValue Find(JsonValue document, PatchOperation operation, string[] path) =>
        path.Aggregate(document, (parent, segment) => Child(parent, segment) ?? throw NotFound(operation));

    private static JsonValue? Child(JsonValue parent, string segment)
    {
        if (!parent.IsArray) return parent.Member(segment);
        var index = IndexOf(segment);
        foreach (var element in parent.Items())
            if (index-- == 0) return element;
        return null;
    }

    /// <summary>
    /// Parses an array index, which has no sign and no leading zero. Returns -1 for any other segment, and for an index
    /// that is too long for any document.
    /// </summary>
    private static int IndexOf(string segment) =>
        segment is { Length: > 0 and <= 9 } and not ['0', _, ..] && segment.All(char.IsAsciiDigit)
            ? segment.Aggregate(0, (index, digit) => 10 * index + (digit - '0')) : -1;

    private static UpdateRefusedException NotFound(PatchOperation operation) =>
        new(UpdateFailure.PatchPathNotFound, operation.Index);
}
