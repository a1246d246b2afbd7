using System.Text;

namespace KvStore.Client.Internal.Configuration;

/// <summary>
/// Reads <c>Name=value;Name=value</c> with the quoting of ADO.NET, or a plain list of endpoints. Errors never quote the
/// text, because it may contain a password. DbConnectionStringBuilder is not used, because it would add the type
/// descriptors of System.ComponentModel to every native application.
/// </summary>
internal static class ConnectionString
{
    /// <summary>
    /// The entry under <c>ConnectionStrings</c> that configures the client that is registered without a name.
    /// </summary>
    public const string DefaultName = "KvStore";

    private const string Endpoints = nameof(KvClientOptions.Endpoints);

    /// <summary>Sets the options that the text names, and adds its endpoints.</summary>
    /// <exception cref="KvInvalidArgumentException">The text is malformed.</exception>
    public static KvClientOptions Apply(string text, KvClientOptions options)
    {
        ArgumentNullException.ThrowIfNull(text);
        var settings = Read(text);
        new ClientSettings(settings.GetValueOrDefault, "The connection string's ").Fill(options);
        return options;
    }

    private static Dictionary<string, string> Read(string text)
    {
        var settings = new Dictionary<string, string>(StringComparer.OrdinalIgnoreCase);
        for (var (at, number) = (0, 1); at < text.Length; at++, number++)
        {
            var name = ReadUntil(text, ref at, "=;");
            var hasValue = at < text.Length && text[at] == '=';
            if (!hasValue && name.Length == 0) continue;
            if (!hasValue && number > 1) throw Malformed(number, "has no '='. Quote a value that contains ';'");
            if (hasValue && !ClientSettings.Names.Contains(name, StringComparer.OrdinalIgnoreCase))
                throw Malformed(number, UnknownName(name, mayBeSecret: settings.ContainsKey("Password")));
            var value = hasValue ? ReadValue(text, ref at, number) : name;
            if (!settings.TryAdd(hasValue ? name : Endpoints, value)) throw Malformed(number, $"sets {name} again");
        }
        return settings;
    }

    /// <summary>
    /// Reads one value. It starts at the '=', and stops at the ';' after the value or at the end of the text.
    /// </summary>
    private static string ReadValue(string text, ref int at, int number)
    {
        do at++;
        while (at < text.Length && char.IsWhiteSpace(text[at]));
        if (at == text.Length || text[at] is not ('"' or '\'')) return ReadUntil(text, ref at, ";");
        var quote = text[at++];
        var value = new StringBuilder();
        while (true)
        {
            var end = text.IndexOf(quote, at);
            if (end < 0) throw Malformed(number, "has no closing quote");
            value.Append(text, at, end - at);
            at = end + 1;
            if (at == text.Length || text[at] != quote) break;
            value.Append(text[at++]);
        }
        return ReadUntil(text, ref at, ";").Length == 0
            ? value.ToString() : throw Malformed(number, "has text after its closing quote");
    }

    private static string ReadUntil(string text, ref int at, string delimiters)
    {
        var rest = text.AsSpan(at);
        var length = rest.IndexOfAny(delimiters) is >= 0 and var index ? index : rest.Length;
        at += length;
        return rest[..length].Trim().ToString();
    }

    /// <summary>
    /// Describes an unknown setting. A name that follows a password is not quoted, because it may be the rest of a
    /// password that contains an unquoted ';'.
    /// </summary>
    private static string UnknownName(string name, bool mayBeSecret) =>
        $"has {(mayBeSecret ? "an unknown name" : $"the unknown name '{name}'")}. The valid names are "
        + string.Join(", ", ClientSettings.Names);

    private static KvInvalidArgumentException Malformed(int number, string problem) =>
        new($"Part {number} of the connection string {problem}.");
}
