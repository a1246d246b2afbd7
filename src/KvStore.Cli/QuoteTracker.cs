namespace KvStore.Cli;

/// <summary>
/// Follows a script or a JSON text byte by byte, and reports whether a quoted text is open. A quote in a comment line
/// or an apostrophe within a word opens none.
/// </summary>
internal sealed class QuoteTracker
{
    private enum Position { LineStart, Comment, BetweenWords, Word, SingleQuotes, DoubleQuotes, Escape }

    private Position _position;

    public bool IsInQuotes => _position is Position.SingleQuotes or Position.DoubleQuotes;

    public void Advance(byte next) => _position = (_position, (char)next) switch
    {
        (Position.SingleQuotes, '\'') or (Position.DoubleQuotes, '"') => Position.Word,
        (Position.DoubleQuotes, '\\') => Position.Escape,
        (Position.Escape, _) => Position.DoubleQuotes,
        (Position.SingleQuotes or Position.DoubleQuotes, _) => _position,
        (_, '\r' or '\n') or (Position.LineStart, ' ' or '\t') => Position.LineStart,
        (Position.LineStart, '#') or (Position.Comment, _) => Position.Comment,
        (_, '"') => Position.DoubleQuotes,
        (not Position.Word, '\'') => Position.SingleQuotes,
        (_, ' ' or '\t' or '(') => Position.BetweenWords,
        _ => Position.Word,
    };
}
