namespace KvStore.Shared.Updates;

/// <summary>Finds and describes the <see cref="ValueFlaw"/> of a value that could not be parsed.</summary>
internal static class ValueFlaws
{
    public const string NotAnInteger = "the value is not a 64-bit decimal integer";

    public static ValueFlaw OfJson(ReadOnlySpan<byte> text) =>
        text.StartsWith("\uFEFF"u8) ? ValueFlaw.ByteOrderMark : ValueFlaw.Other;

    public static ValueFlaw OfInteger(ReadOnlySpan<byte> text) => text switch
    {
        [] => ValueFlaw.Empty,
        _ when DecimalInteger.TryParse(text.TrimEnd("\r\n"u8), out _) => ValueFlaw.TrailingNewline,
        _ when DecimalInteger.TryParse(text.Trim(" \t\r\n"u8), out _) => ValueFlaw.Whitespace,
        _ => OfJson(text),
    };

    /// <summary>Returns the clause that ends an error message, which is empty if the cause is unknown.</summary>
    public static string Explain(ValueFlaw flaw) => flaw switch
    {
        ValueFlaw.Empty => ", because it is empty",
        ValueFlaw.TrailingNewline => ", because it ends with a newline (use printf instead of echo)",
        ValueFlaw.Whitespace => ", because it starts or ends with whitespace",
        ValueFlaw.ByteOrderMark => ", because it starts with a byte order mark",
        _ => "",
    };

    /// <summary>Returns the warning for an integer condition that has found another kind of value.</summary>
    public static string DescribeCondition(uint index, ValueFlaw flaw) =>
        FormattableString.Invariant($"the condition at index {index} is false: {NotAnInteger}{Explain(flaw)}");
}
