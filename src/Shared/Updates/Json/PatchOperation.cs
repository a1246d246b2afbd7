namespace KvStore.Shared.Updates.Json;

/// <summary>One validated operation of a JSON Patch (RFC 6902).</summary>
/// <param name="Index">The operation's index in the patch.</param>
/// <param name="Name">The member "op".</param>
/// <param name="Path">The member "path", which is a JSON Pointer (RFC 6901).</param>
/// <param name="From">The member "from", or an empty pointer if the operation does not use it.</param>
/// <param name="Value">The offset of the member "value" in the patch, if the operation uses it.</param>
internal sealed record PatchOperation(int Index, string Name, string Path, string From, int Value)
{
    /// <exception cref="UpdateRefusedException">The patch is malformed or exceeds a limit.</exception>
    public static List<PatchOperation> ParseAll(IndexedJson patch)
    {
        if (!patch.IsArray(patch.Root)) throw Invalid(patch.Root);
        var operations = patch.ItemsOf(patch.Root);
        if (operations.Count() is > UpdateLimits.PatchOperationsMax and var count)
            throw new UpdateRefusedException(UpdateFailure.TooManyPatchOperations, count);
        return [.. operations.Select((operation, index) => Parse(patch, operation.Value, index))];
    }

    private static PatchOperation Parse(IndexedJson patch, int operation, int index)
    {
        var (name, path) = (StringOf(patch, operation, "\"op\""u8), PointerOf(patch, operation, "\"path\""u8));
        var from = name is "move" or "copy" ? PointerOf(patch, operation, "\"from\""u8) : "";
        var value = patch.Find(operation, "\"value\""u8);
        var isValid = name switch
        {
            "add" or "replace" or "test" => value is not null,
            "remove" => path.Length > 0,
            // A value cannot be moved into itself.
            "move" => !path.StartsWith(from + "/", StringComparison.Ordinal),
            _ => name == "copy",
        };
        return isValid ? new(index, name, path, from, value.GetValueOrDefault()) : throw Invalid(operation);
    }

    private static string StringOf(IndexedJson patch, int operation, ReadOnlySpan<byte> member) =>
        patch.Find(operation, member) is { } value && patch.IsString(value)
            ? JsonStrings.Decode(patch.BytesOf(value)) : throw Invalid(operation);

    private static string PointerOf(IndexedJson patch, int operation, ReadOnlySpan<byte> member)
    {
        var pointer = StringOf(patch, operation, member);
        if (pointer is not ([] or ['/', ..])) throw Invalid(operation);
        for (var i = 0; i < pointer.Length; i++)
            if (pointer.AsSpan(i) is ['~', ..] and not [_, '0' or '1', ..]) throw Invalid(operation);
        return pointer;
    }

    private static UpdateRefusedException Invalid(int offset) => new(UpdateFailure.InvalidPatch, offset);
}
