using System.CommandLine;
using System.CommandLine.Parsing;

namespace KvStore.Cli;

/// <summary>
/// Marks arguments and options that accept arbitrary bytes, encoded as <see cref="ByteText"/>. All others must be valid
/// UTF-8.
/// </summary>
internal interface IAcceptsRawBytes;

internal sealed class BytesArgument<T>(string name) : Argument<T>(name), IAcceptsRawBytes;

internal sealed class BytesOption<T>(string name) : Option<T>(name), IAcceptsRawBytes;

internal static class RawByteArguments
{
    /// <summary>Returns an error message for each argument that must be valid UTF-8 but is not.</summary>
    public static IEnumerable<string> Misplaced(ParseResult parsed)
    {
        for (SymbolResult? at = parsed.CommandResult; at is CommandResult command; at = at.Parent)
        {
            foreach (var child in command.Children)
            {
                Symbol? symbol = child switch
                {
                    ArgumentResult argument => argument.Argument,
                    OptionResult option => option.Option,
                    _ => null,
                };
                if (symbol is null or IAcceptsRawBytes) continue;
                foreach (var word in child.Tokens.Where(token => !ByteText.IsText(token.Value)))
                    yield return $"{symbol.Name} must be UTF-8, but is "
                        + $"0x{Convert.ToHexStringLower(ByteText.Bytes(word.Value))}";
            }
        }
    }
}
