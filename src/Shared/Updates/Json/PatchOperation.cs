namespace KvStore.Shared.Updates.Json;

/// <summary>One validated operation of a JSON Patch (RFC 6902).</summary>
/// <param name="Index">The operation's index in the patch.</param>
/// <param name="Name">The member "op".</param>
/// <param name="Path">The decoded segments of the member "path".</param>
/// <param name="From">The decoded segments of the member "from", or none if the operation does not use it.</param>
/// <param name="Value">The member "value", which is valid only if the operation uses it.</param>
internal sealed record PatchOperation(int Index, string Name, string[] Path, string[] From, JsonValue Value)
{
    /// <exception cref="UpdateRefusedException">The patch is malformed or exceeds a limit.</exception>
    public static List<PatchOperation> ParseAll(ReadOnlyMemory<byte> text)
    {
        var patch = JsonParser.Parse(text, UpdateFailure.InvalidPatch);
        if (!patch.IsArray) throw Invalid(patch);
        if (patch.Items().Count() is > UpdateLimits.PatchOperationsMax and var count)
            throw new UpdateRefusedException(UpdateFailure.TooManyPatchOperations, count);
        return [.. patch.Items().Select(Parse)];
    }

    private static PatchOperation Parse(JsonValue operation, int index)
    {
        var (name, path) = (StringOf(operation, "op"), PointerOf(operation, "path"));
        var (from, value) = (name is "move" or "copy" ? PointerOf(operation, "from") : [], operation.Member("value"));
        var isValid = name switch
        {
            "add" or "replace" or "test" => value is not null,
            "remove" => path.Length > 0,
            // A value cannot be moved into itself.
            "move" => from.Length >= path.Length || !path.Take(from.Length).SequenceEqual(from),
            _ => name == "copy",
        };
        return isValid ? new(index, name, path, from, value.GetValueOrDefault()) : throw Invalid(operation);
    }

    private static string StringOf(JsonValue operation, string member) =>
        operation.Member(member) is { IsString: true } value
            ? JsonStrings.Decode(value.Bytes) : throw Invalid(operation);

    /// <summary>Splits a JSON Pointer (RFC 6901) into its segments.</summary>
    private static string[] PointerOf(JsonValue operation, string member)
    {
        var pointer = StringOf(operation, member);
        if (pointer is not ([] or ['/', ..])) throw Invalid(operation);
        for (var i = 0; i < pointer.Length; i++)
            if (pointer.AsSpan(i) is ['~', ..] and not [_, '0' or '1', ..]) throw Invalid(operation);
        return [.. pointer.Split('/').Skip(1).Select(segment =>
            segment.Replace("~1", "/", StringComparison.Ordinal).Replace("~0", "~", StringComparison.Ordinal))];
    }

    private static UpdateRefusedException Invalid(JsonValue part) => new(UpdateFailure.InvalidPatch, part.Start);
}
