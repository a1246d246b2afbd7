namespace KvStore.Linearizability;

/// <summary>Shortens text for display.</summary>
public static class Abbreviation
{
    /// <summary>
    /// Replaces the middle of a longer text with an ellipsis. The end is kept because lists, and keys with a common
    /// prefix, differ there.
    /// </summary>
    public static string Abbreviate(this string text, int lengthMax)
    {
        if (text.Length <= lengthMax) return text;
        var (head, tail) = (lengthMax / 3, text.Length - (lengthMax - (lengthMax / 3) - 1));
        if (char.IsLowSurrogate(text[head])) head--;
        if (char.IsLowSurrogate(text[tail])) tail++;
        return $"{text.AsSpan(0, head)}…{text.AsSpan(tail)}";
    }
}
