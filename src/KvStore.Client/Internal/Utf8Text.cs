using System.Text;

namespace KvStore.Client.Internal;

/// <summary>
/// Encodes strings as strict UTF-8. An unpaired surrogate is rejected, because substituting a replacement character
/// could map two different strings to the same key.
/// </summary>
internal static class Utf8Text
{
    private static readonly UTF8Encoding Strict =
        new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    /// <param name="text">The text.</param>
    /// <param name="what">The name of the text in the error message.</param>
    /// <exception cref="KvInvalidArgumentException">The text contains an unpaired surrogate.</exception>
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

    /// <summary>Returns the length of the text in UTF-8 bytes.</summary>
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
