using System.Text;

namespace KvStore.Client.Internal;

/// <summary>
/// Texts as the cluster has them. Half of a surrogate pair has no UTF-8, and what other encoders put there instead
/// would make one key of two.
/// </summary>
internal static class Utf8Text
{
    private static readonly UTF8Encoding Strict =
        new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    /// <param name="text">The text.</param>
    /// <param name="what">Names it in the message.</param>
    /// <exception cref="KvInvalidArgumentException">It has no UTF-8.</exception>
    public static byte[] BytesOf(string text, string what)
    {
        try
        {
            return Strict.GetBytes(text);
        }
        catch (EncoderFallbackException half)
        {
            throw Refusal(half, what);
        }
    }

    /// <summary>The number of its bytes.</summary>
    /// <inheritdoc cref="BytesOf"/>
    public static int LengthOf(string text, string what)
    {
        try
        {
            return Strict.GetByteCount(text);
        }
        catch (EncoderFallbackException half)
        {
            throw Refusal(half, what);
        }
    }

    private static KvInvalidArgumentException Refusal(EncoderFallbackException half, string what) =>
        new($"The {what} is not valid Unicode: character {half.Index + 1}, U+{(int)half.CharUnknown:X4}, "
            + "is an unpaired surrogate. Pass binary keys and values as bytes.");
}
