using System.Globalization;
using System.Text;
using KvStore.Shared.Text;

namespace KvStore.Cli.Exchange;

/// <summary>
/// Looks up the value of <c>--encoding</c>. The tables of the code pages are part of .NET, so they depend neither on
/// ICU nor on the operating system.
/// </summary>
internal static class EncodingNames
{
    private const int ShiftJis = 932;

    /// <summary>Returns an encoding that decodes invalid bytes as <see cref="TextDecoding.Invalid"/>.</summary>
    /// <exception cref="CommandException">No encoding has this name.</exception>
    public static Encoding Find(string name)
    {
        // These spellings are usual in Python and PostgreSQL.
        var known = name.ToLowerInvariant() switch
        {
            "utf8" or "utf-8-sig" => "utf-8",
            "latin-1" => "latin1",
            ['w', 'i', 'n', >= '0' and <= '9', ..] => name[3..],
            ['c', 'p', .. var number] => number,
            _ => name,
        };
        try
        {
            var pages = CodePagesEncodingProvider.Instance;
            var named = ushort.TryParse(known, CultureInfo.InvariantCulture, out var page) && page > 0
                ? pages.GetEncoding(page) ?? Encoding.GetEncoding(page)
                : pages.GetEncoding(known) ?? Encoding.GetEncoding(known);

            var lenient = WindowsSupersetOf(named.CodePage) is { } superset ? pages.GetEncoding(superset)! : named;
            var encoding = (Encoding)lenient.Clone();
            encoding.DecoderFallback =
                lenient.CodePage == ShiftJis ? new CodePageFallback(lenient) : TextDecoding.Utf8.DecoderFallback;
            return encoding;
        }
        catch (Exception e) when (e is ArgumentException or NotSupportedException)
        {
            throw new CommandException(ExitCode.Usage, $"--encoding '{name}' is not a known encoding. Expected a name "
                + "such as windows-1252, iso-8859-2, macintosh, shift_jis, gb18030 or utf-16le");
        }
    }

    /// <summary>
    /// Files that are called ISO 8859-1 or 8859-9 usually have the Windows code page, which differs only by having
    /// characters such as € in place of control codes. Browsers read them in the same way.
    /// </summary>
    private static int? WindowsSupersetOf(int page) => page switch
    {
        28591 => 1252,
        28599 => 1254,
        _ => null,
    };
}
