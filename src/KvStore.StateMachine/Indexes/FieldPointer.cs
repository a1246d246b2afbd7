using System.Globalization;
using KvStore.Shared.Updates.Json;

namespace KvStore.StateMachine.Indexes;

/// <summary>A JSON Pointer (RFC 6901) that is parsed once and then applied to many documents.</summary>
internal sealed class FieldPointer(string pointer)
{
    /// <summary>Each step as a member name in quotes, and as a position in an array or -1.</summary>
    private readonly (byte[] Name, int Position)[] _steps = [.. pointer.Split('/').Skip(1).Select(StepOf)];

    /// <summary>Whether the text is a pointer to a part of a document.</summary>
    public static bool IsValid(string pointer) =>
        pointer.StartsWith('/') && pointer.Split('~').Skip(1).All(rest => rest is ['0' or '1', ..]);

    /// <summary>Returns the offset of the value, or null if the document lacks it.</summary>
    public int? Find(JsonText document)
    {
        var value = document.Root;
        foreach (var (name, position) in _steps)
        {
            if (FindItem(document, value, name, position) is not { } item) return null;
            value = item;
        }
        return value;
    }

    private static int? FindItem(JsonText document, int container, byte[] name, int position)
    {
        var isObject = document.IsObject(container);
        if (!isObject && !document.IsArray(container)) return null;
        for (int item = document.FirstItem(container), i = 0; document.IsItem(item); i++)
        {
            var value = isObject ? document.ValueOf(item) : item;
            if (isObject ? JsonStrings.AreEqual(document.Span[item..], name) : i == position) return value;
            item = document.NextItem(document.EndOf(value));
        }
        return null;
    }

    private static (byte[] Name, int Position) StepOf(string token) => (
        JsonStrings.Encode(
            token.Replace("~1", "/", StringComparison.Ordinal).Replace("~0", "~", StringComparison.Ordinal)),
        token is not ['0', _, ..] && token.All(char.IsAsciiDigit)
            && int.TryParse(token, CultureInfo.InvariantCulture, out var position) ? position : -1);
}
