using KvStore.Client.Internal.Watching;

namespace KvStore.Client;

/// <summary>
/// An opaque position from which a watch can resume. It contains a revision for each watched range. Use
/// <see cref="ToString"/> and <see cref="Parse"/> to store and load it. After the history at that position has been
/// compacted, resuming throws <see cref="KvCompactedException"/>.
/// </summary>
public sealed class KvResumeToken
{
    internal KvResumeToken(WatchPositions positions) => Positions = positions;

    internal WatchPositions Positions { get; }

    /// <summary>Parses the text that <see cref="ToString"/> returned.</summary>
    /// <exception cref="KvInvalidArgumentException">The text is not a resume token, or is corrupt.</exception>
    public static KvResumeToken Parse(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        return new KvResumeToken(
            WatchPositions.Parse(text)
                ?? throw new KvInvalidArgumentException("The text is not a valid resume token, or is corrupt."));
    }

    /// <summary>Returns the token as text that consists of letters, digits, <c>-</c> and <c>_</c>.</summary>
    public override string ToString() => Positions.ToText();
}
