using System.Text;
using KvStore.StateMachine.Refusals;

namespace KvStore.StateMachine.Transactions;

/// <summary>
/// Formats keys for error messages. <see cref="LegacyRefusals"/> depends on this exact format.
/// </summary>
internal static class KeyText
{
    public const int ShownMax = 64;

    /// <summary>
    /// Formats a key in quotes if it is printable ASCII, and otherwise in hexadecimal. Long keys are truncated.
    /// </summary>
    public static string Of(ReadOnlySpan<byte> key)
    {
        var shown = key.Length > ShownMax ? key[..ShownMax] : key;
        var rest = shown.Length < key.Length ? "…" : "";
        return shown.IndexOfAnyExceptInRange((byte)0x20, (byte)0x7E) >= 0
            ? $"0x{Convert.ToHexStringLower(shown)}{rest}" : $"'{Encoding.ASCII.GetString(shown)}{rest}'";
    }
}
