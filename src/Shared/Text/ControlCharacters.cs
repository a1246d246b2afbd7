using System.Buffers;
using System.Text;

namespace KvStore.Shared.Text;

/// <summary>
/// Makes control characters visible, so that a key, a value or a name cannot forge lines or send commands to a
/// terminal. The result is for people: backslashes stay as they are, so it cannot be decoded unambiguously.
/// </summary>
internal static class ControlCharacters
{
    /// <summary>C0, DEL and C1, the line and paragraph separators, and the bidirectional overrides.</summary>
    private static readonly char[] Controls =
        [.. Between('\0', '\u001F'), .. Between('\u007F', '\u009F'), .. Between('\u2028', '\u202E'),
            .. Between('\u2066', '\u2069')];
    private static readonly SearchValues<char> All = SearchValues.Create(Controls);
    private static readonly SearchValues<char> ExceptLayout =
        SearchValues.Create([.. Controls.Where(control => control is not ('\n' or '\t'))]);

    /// <summary>Escapes all control characters, for a field or a message that must stay on one line.</summary>
    public static string Escape(string text) => Escape(text, All);

    /// <summary>Escapes all control characters except line feeds and tabs, for multi-line text.</summary>
    public static string EscapeKeepingLayout(string text) => Escape(text, ExceptLayout);

    private static string Escape(string text, SearchValues<char> escaped)
    {
        if (!text.AsSpan().ContainsAny(escaped)) return text;
        var shown = new StringBuilder(text.Length + 16);
        foreach (var character in text)
        {
            if (escaped.Contains(character)) shown.Append(EscapeOf(character));
            else shown.Append(character);
        }

        return shown.ToString();
    }

    private static string EscapeOf(char control) => control switch
    {
        '\n' => @"\n",
        '\r' => @"\r",
        '\t' => @"\t",
        <= '\u007F' => $@"\x{(int)control:x2}",
        _ => $@"\u{(int)control:x4}",
    };

    private static IEnumerable<char> Between(char first, char last) =>
        Enumerable.Range(first, last - first + 1).Select(code => (char)code);
}
