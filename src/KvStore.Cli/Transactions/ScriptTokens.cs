using System.Text;

namespace KvStore.Cli.Transactions;

/// <summary>
/// Splits one line of a transaction script or of kvctl shell into words, quoted texts and the operators of comparisons.
/// Double quotes allow the escapes \\, \", \n, \t and \xHH, and single quotes allow none. A quoted text is never an
/// option or an operator. An apostrophe within a word is an ordinary character.
/// </summary>
internal sealed class ScriptTokens
{
    internal readonly record struct Token(byte[] Bytes, bool Quoted)
    {
        public string Text => ByteText.Of(Bytes);

        public bool Is(string sign) => !Quoted && Text == sign;
    }

    private const string Signs = "(),=!<>";
    private readonly string _line;
    private readonly OperatorMode _mode;
    private readonly string _command;
    private int _at;

    private ScriptTokens(string line, OperatorMode mode, string command) =>
        (_line, _mode, _command) = (line, mode, command);

    /// <summary>
    /// Whether operator characters separate tokens. They do in comparisons, but in operations they are part of keys and
    /// values.
    /// </summary>
    internal enum OperatorMode { Apart, PartOfWords }

    /// <param name="command">The command that error messages name.</param>
    /// <exception cref="CommandException">A quote is missing or misplaced, or an escape is unknown.</exception>
    public static List<Token> Read(string line, OperatorMode mode, string command = "txn")
    {
        var tokens = new List<Token>();
        var reader = new ScriptTokens(line, mode, command);
        while (reader.Next() is { } token) tokens.Add(token);
        return tokens;
    }

    /// <param name="command">The command that the error message names.</param>
    /// <exception cref="CommandException">The comment contains a CR, which may have been meant to end it.</exception>
    public static bool IsComment(string line, string command = "txn")
    {
        var text = line.Trim();
        if (!text.StartsWith('#')) return false;
        if (!text.Contains('\r', StringComparison.Ordinal)) return true;
        throw new CommandException(ExitCode.Usage, $"{command}: the script has mixed line ends, so a comment would "
            + "hide the text after its carriage return; save the script with one kind of line end");
    }

    /// <summary>Whether the character separates tokens in a comparison.</summary>
    public static bool IsOperator(char c) => Signs.Contains(c, StringComparison.Ordinal);

    private Token? Next()
    {
        while (_at < _line.Length && char.IsWhiteSpace(_line[_at])) _at++;
        if (_at == _line.Length) return null;
        if (IsSign(_line[_at])) return Sign();
        var token = _line[_at] is '"' or '\'' ? Quoted() : Word();
        // Reject input such as a"z". A shell would read it as one argument, and reading it as two would turn a key into
        // an interval.
        return IsAtBoundary ? token : throw Bad("quotes must enclose a whole argument");
    }

    private bool IsAtBoundary => _at == _line.Length || char.IsWhiteSpace(_line[_at]) || IsSign(_line[_at]);

    private Token Word()
    {
        var start = _at;
        while (!IsAtBoundary && _line[_at] != '"') _at++;
        return new Token(ByteText.Bytes(_line[start.._at]), Quoted: false);
    }

    private Token Sign()
    {
        var length = _line[_at] is '!' or '<' or '>' && _at + 1 < _line.Length && _line[_at + 1] == '=' ? 2 : 1;
        _at += length;
        return new Token(Encoding.UTF8.GetBytes(_line[(_at - length).._at]), Quoted: false);
    }

    private Token Quoted()
    {
        var bytes = new List<byte>();
        var quote = _line[_at++];
        while (_at < _line.Length && _line[_at] != quote)
        {
            if (quote == '"' && _line[_at] == '\\') bytes.Add(Escape());
            else
            {
                var length = char.IsSurrogatePair(_line, _at) ? 2 : 1;
                bytes.AddRange(ByteText.Bytes(_line.Substring(_at, length)));
                _at += length;
            }
        }
        if (_at >= _line.Length) throw Bad("the closing quote is missing");
        _at++;
        return new Token([.. bytes], Quoted: true);
    }

    private byte Escape()
    {
        var c = _at + 1 < _line.Length ? _line[_at + 1] : ' ';
        _at += 2;
        switch (c)
        {
            case '\\' or '"': return (byte)c;
            case 'n': return (byte)'\n';
            case 't': return (byte)'\t';
            case 'x' when _at + 2 <= _line.Length
                && byte.TryParse(_line.AsSpan(_at, 2), System.Globalization.NumberStyles.HexNumber, null, out var b):
                _at += 2;
                return b;
            default: throw Bad($"unknown escape \\{c}");
        }
    }

    private CommandException Bad(string why) => new(ExitCode.Usage, $"{_command}: {why}: {_line}");

    private bool IsSign(char c) => _mode == OperatorMode.Apart && IsOperator(c);
}
