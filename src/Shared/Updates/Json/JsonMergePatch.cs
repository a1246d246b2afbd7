using System.Collections;

namespace KvStore.Shared.Updates.Json;

/// <summary>
/// Applies a JSON Merge Patch (RFC 7396) in one pass over the document. Existing members keep their order and the
/// whitespace around them, and new members follow in the order of the patch.
/// </summary>
internal sealed class JsonMergePatch(IndexedJson patch, JsonText document)
{
    /// <summary>Both texts suffice, because the patch has a brace or a comma for each comma that is added.</summary>
    private readonly byte[] _result = new byte[document.Length + patch.Length];
    private int _length;

    /// <summary>Marks the offsets of those values in the patch whose members the document already has.</summary>
    private readonly BitArray _existing = new(patch.Length);

    /// <exception cref="UpdateRefusedException">The result is too large.</exception>
    public ReadOnlyMemory<byte> Apply()
    {
        Write(document.Span[..document.Root]);
        var end = Merge(document.Root, patch.Root);
        Write(document.Span[end..]);
        return _length <= UpdateLimits.JsonBytesMax ? _result.AsMemory(0, _length)
            : throw new UpdateRefusedException(UpdateFailure.JsonTooLarge, _length);
    }

    /// <returns>The end of the target in the document.</returns>
    private int Merge(int target, int change)
    {
        if (document.IsObject(target) && patch.IsObject(change)) return MergeMembers(target, change);
        WriteNew(change);
        return document.EndOf(target);
    }

    private int MergeMembers(int target, int changes)
    {
        var text = document.Span;
        var (member, end) = (document.FirstItem(target), target + 1);
        Write(text[target..(document.IsItem(member) ? member : end)]);
        // The separator that followed the last written member. It is written only if another member follows.
        ReadOnlySpan<byte> separator = [];
        for (; document.IsItem(member); member = document.NextItem(end))
        {
            var (value, change) = (document.ValueOf(member), patch.Find(changes, text[member..]));
            if (change is not null) _existing[change.Value] = true;
            if (change is not null && patch.IsNull(change.Value))
            {
                end = document.EndOf(value);
                continue;
            }
            Write(separator);
            if (change is null) Write(text[member..(end = document.EndOf(value))]);
            else
            {
                Write(text[member..value]);
                end = Merge(value, change.Value);
            }
            var next = document.NextItem(end);
            separator = document.IsItem(next) ? text[end..next] : ","u8;
        }
        WriteNewMembers(changes, needsComma: !separator.IsEmpty);
        Write(text[end..(member + 1)]);
        return member + 1;
    }

    private void WriteNew(int change)
    {
        if (!patch.IsObject(change))
        {
            Write(patch.BytesOf(change));
            return;
        }
        Write("{"u8);
        WriteNewMembers(change, needsComma: false);
        Write("}"u8);
    }

    private void WriteNewMembers(int changes, bool needsComma)
    {
        for (int member = patch.FirstItem(changes), value; patch.IsItem(member);
            member = patch.NextItem(patch.EndOf(value)))
        {
            value = patch.ValueOf(member);
            if (_existing[value] || patch.IsNull(value)) continue;
            if (needsComma) Write(","u8);
            Write(patch.Span[member..value]);
            WriteNew(value);
            needsComma = true;
        }
    }

    private void Write(ReadOnlySpan<byte> bytes)
    {
        bytes.CopyTo(_result.AsSpan(_length));
        _length += bytes.Length;
    }
}
