using KvStore.Shared.Text;

namespace KvStore.Cli.Exchange;

/// <summary>Quotes the input of an import in a message of one line.</summary>
internal static class Excerpt
{
    public static string Of(string text, int lengthMax = 60) => ControlCharacters.Escape(text.Length <= lengthMax
        ? text : $"{text[..(char.IsLowSurrogate(text[lengthMax]) ? lengthMax - 1 : lengthMax)]}…");
}
