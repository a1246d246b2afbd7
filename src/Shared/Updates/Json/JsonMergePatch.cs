using System.Buffers;

namespace KvStore.Shared.Updates.Json;

/// <summary>
/// Applies a JSON Merge Patch (RFC 7396). Existing members keep their order and the whitespace around them, and new
/// members follow in the order of the patch.
/// </summary>
internal static class JsonMergePatch
{
    private static readonly JsonValue EmptyObject = JsonParser.Parse("{}"u8.ToArray());

    /// <exception cref="UpdateRefusedException">The result is too large.</exception>
    public static byte[] Apply(JsonValue patch, JsonValue document)
    {
        var result = new ArrayBufferWriter<byte>(document.Text.Length + patch.Text.Length);
        result.Write(document.Text.Span[..document.Start]);
        Merge(document, patch, result);
        result.Write(document.Text.Span[document.End..]);
        return result.WrittenCount <= UpdateLimits.JsonBytesMax ? result.WrittenSpan.ToArray()
            : throw new UpdateRefusedException(UpdateFailure.JsonTooLarge, result.WrittenCount);
    }

    private static void Merge(JsonValue target, JsonValue patch, ArrayBufferWriter<byte> result)
    {
        if (patch.IsObject) MergeMembers(target.IsObject ? target : EmptyObject, patch, result);
        else result.Write(patch.Bytes);
    }

    private static void MergeMembers(JsonValue target, JsonValue patch, ArrayBufferWriter<byte> result)
    {
        var changes = patch.Items().ToDictionary(member => member.Name, StringComparer.Ordinal);
        var members = target.Items().ToList();
        var text = target.Text.Span;
        result.Write(text[target.Start..(members.Count > 0 ? members[0].ItemStart : target.Start + 1)]);
        // The separator that followed the last written member. It is written only if another member follows.
        ReadOnlySpan<byte> separator = [];
        for (var i = 0; i < members.Count; i++)
        {
            var member = members[i];
            var isChanged = changes.Remove(member.Name, out var change);
            if (isChanged && change.IsNull) continue;
            result.Write(separator);
            result.Write(text[member.ItemStart..(isChanged ? member.Start : member.End)]);
            if (isChanged) Merge(member, change, result);
            separator = i + 1 < members.Count ? text[member.End..members[i + 1].ItemStart] : ","u8;
        }
        foreach (var added in patch.Items().Where(member => !member.IsNull && changes.ContainsKey(member.Name)))
        {
            if (!separator.IsEmpty) result.Write(","u8);
            result.Write(patch.Text.Span[added.ItemStart..added.Start]);
            Merge(EmptyObject, added, result);
            separator = ","u8;
        }
        result.Write(text[(members.Count > 0 ? members[^1].End : target.Start + 1)..target.End]);
    }
}
