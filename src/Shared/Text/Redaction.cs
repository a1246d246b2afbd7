using System.Text.RegularExpressions;

namespace KvStore.Shared.Text;

/// <summary>Removes key names, values and credentials from text that leaves a node for troubleshooting.</summary>
internal static partial class Redaction
{
    public const string Mask = "[redacted]";

    private static readonly string[] HiddenSettings =
        ["Token", "Password", "Secret", "Credentials", "Key", "Headers", "Prefix", "Prefixes", "Command"];

    /// <summary>
    /// Messages show keys and other input in single quotes or as hexadecimal digits after <c>0x</c>. A key may itself
    /// contain quotes, so everything between the first opening quote and the last quote is removed.
    /// </summary>
    public static string OfMessage(string message) =>
        OfUrls(Hexadecimal().Replace(Quoted().Replace(message, Mask), Mask));

    /// <summary>Keeps only the scheme, the host and the port, because any other part can hold a credential.</summary>
    public static string OfUrls(string text) => UrlPath().Replace(UrlUser().Replace(text, $"{Mask}@"), $"$1/{Mask}");

    /// <summary>
    /// Whether a setting's value is redacted. Names are matched by suffix, so future settings are covered too.
    /// </summary>
    public static bool HidesSetting(string name) =>
        HiddenSettings.Any(end => name.EndsWith(end, StringComparison.OrdinalIgnoreCase));

    /// <summary>Whether the values of a metric's label contain key names.</summary>
    public static bool NamesKeys(string label) => label is "key" or "prefix" or "command" or "queue";

    [GeneratedRegex(@"(?<![\p{L}\p{N}])'(.*'|.*)", RegexOptions.Singleline)]
    private static partial Regex Quoted();

    [GeneratedRegex(@"\b0x[0-9a-f]+…?")]
    private static partial Regex Hexadecimal();

    [GeneratedRegex(@"(?<=://)[^\s/]*@")]
    private static partial Regex UrlUser();

    [GeneratedRegex(@"(://[^\s/?#,]+)[/?#][^\s,]\S*")]
    private static partial Regex UrlPath();
}
