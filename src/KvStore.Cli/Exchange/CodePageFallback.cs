using System.Text;
using KvStore.Shared.Text;

namespace KvStore.Cli.Exchange;

/// <summary>
/// Decodes bytes as <see cref="TextDecoding.Invalid"/>, unless they are a character's second code. Code page 932 has
/// two codes for 髙, for example, and .NET knows the second one only in the default fallback of that encoding.
/// </summary>
/// <param name="lenient">The encoding with its default fallback.</param>
internal sealed class CodePageFallback(Encoding lenient) : DecoderFallback
{
    /// <summary>The characters with which the default fallbacks replace invalid bytes.</summary>
    private const string Substitutes = "?\u30FB\uFFFD";

    public override int MaxCharCount => 1;

    public override DecoderFallbackBuffer CreateFallbackBuffer() => new Buffer(lenient);

    private sealed class Buffer(Encoding lenient) : DecoderFallbackBuffer
    {
        private char _decoded;
        private int _remaining;

        public override int Remaining => _remaining;

        public override bool Fallback(byte[] bytesUnknown, int index)
        {
            var text = bytesUnknown.Length == 2 ? lenient.GetString(bytesUnknown) : "";
            var isSecondCode = text.Length == 1 && !Substitutes.Contains(text[0], StringComparison.Ordinal);
            _decoded = isSecondCode ? text[0] : TextDecoding.Invalid;
            _remaining = 1;
            return true;
        }

        public override char GetNextChar()
        {
            var next = _remaining > 0 ? _decoded : '\0';
            _remaining = 0;
            return next;
        }

        public override bool MovePrevious()
        {
            var hasMoved = _remaining == 0;
            _remaining = 1;
            return hasMoved;
        }
    }
}
