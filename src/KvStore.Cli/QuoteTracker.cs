using KvStore.Cli.Transactions;

namespace KvStore.Cli;

/// <summary>
/// Follows a script or a JSON text byte by byte, and reports whether a quoted text is open. A quote in a comment line
/// or an apostrophe within a word opens none. Operators separate words only in a comparison, which is a line whose
/// first word is directly followed by a parenthesis.
/// </summary>
internal sealed class QuoteTracker
{
    private enum Position { LineStart, Comment, FirstWord, BetweenWords, Word, SingleQuotes, DoubleQuotes, Escape }

    private Position _position;
    private bool _isComparison;

    public bool IsInQuotes => _position is Position.SingleQuotes or Position.DoubleQuotes;

    public void Advance(byte next)
    {
        if (_position is Position.LineStart or Position.FirstWord) _isComparison = next == '(';
        _position = PositionAfter((char)next);
    }

    private Position PositionAfter(char next) => (_position, next) switch
    {
        (Position.SingleQuotes, '\'') or (Position.DoubleQuotes, '"') => Position.Word,
        (Position.DoubleQuotes, '\\') => Position.Escape,
        (Position.Escape, _) => Position.DoubleQuotes,
        (Position.SingleQuotes or Position.DoubleQuotes, _) => _position,
        (_, '\r' or '\n') or (Position.LineStart, ' ' or '\t') => Position.LineStart,
        (Position.LineStart, '#') or (Position.Comment, _) => Position.Comment,
        (_, '"') => Position.DoubleQuotes,
        (not (Position.Word or Position.FirstWord), '\'') => Position.SingleQuotes,
        (_, ' ' or '\t') => Position.BetweenWords,
        _ when _isComparison && ScriptTokens.IsOperator(next) => Position.BetweenWords,
        (Position.LineStart or Position.FirstWord, _) => Position.FirstWord,
        _ => Position.Word,
    };
}
