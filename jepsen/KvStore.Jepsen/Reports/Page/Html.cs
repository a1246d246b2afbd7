using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text;

namespace KvStore.Jepsen.Reports.Page;

/// <summary>Writes HTML or SVG. Only the literal parts of an interpolated string are markup.</summary>
internal sealed class Html(TextWriter writer)
{
    public void Write(Markup markup) => writer.Write(markup.ToString());

    /// <summary>An interpolated string whose values are escaped for both text and attributes.</summary>
    [InterpolatedStringHandler]
    internal readonly struct Markup(int literalLength, int formattedCount)
    {
        private readonly StringBuilder _text = new(literalLength + (formattedCount * 8));

        public void AppendLiteral(string markup) => _text.Append(markup);

        public void AppendFormatted<T>(T value, string? format = null)
        {
            var text = value is IFormattable number
                ? number.ToString(format, CultureInfo.InvariantCulture) : value?.ToString();
            foreach (var rune in (text ?? "").EnumerateRunes())
            {
                if (rune.Value is '<' or '>' or '&' or '"' or '\'') _text.Append("&#").Append(rune.Value).Append(';');
                else if (IsInvisible(rune)) _text.Append(CultureInfo.InvariantCulture, $"\\u{rune.Value:X4}");
                else if (rune.IsBmp) _text.Append((char)rune.Value);
                else _text.Append(rune.ToString());
            }
        }

        public override string ToString() => _text.ToString();

        // Such characters would make different values look equal, or reverse the text around them.
        private static bool IsInvisible(Rune rune) => rune.Value != '\n' && Rune.GetUnicodeCategory(rune)
            is UnicodeCategory.Control or UnicodeCategory.Format or UnicodeCategory.OtherNotAssigned;
    }
}
