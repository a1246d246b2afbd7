using System.Globalization;
using System.Text.Encodings.Web;
using System.Text.Json;

namespace KvStore.Linearizability;

/// <summary>The value of a key: a string, an integer, or absent. The string "4" differs from the integer 4.</summary>
public readonly struct Value : IEquatable<Value>
{
    /// <summary>
    /// A sentinel in <see cref="_text"/> that marks an integer value. It is compared by reference only.
    /// </summary>
    private static readonly string IntegerTag = new('#', 1);

    private readonly string? _text;
    private readonly long _integer;

    private Value(string? text, long integer)
    {
        _text = text;
        _integer = integer;
    }

    /// <summary>The value of a key that does not exist. Every key is initially absent.</summary>
    public static Value Absent => default;

    /// <summary>Whether this value represents a key that does not exist.</summary>
    public bool IsAbsent => _text is null;

    public bool IsInteger => ReferenceEquals(_text, IntegerTag);

    /// <exception cref="InvalidOperationException">The value is not an integer.</exception>
    public long Integer => IsInteger ? _integer : throw new InvalidOperationException($"{this} is not an integer");

    /// <summary>The text that an append extends: the string, the integer's digits, or "" for an absent key.</summary>
    public string Text => _text is null ? "" : IsInteger ? _integer.ToString(CultureInfo.InvariantCulture) : _text;

    public static Value Of(string? text) => new(text, 0);

    public static Value Of(long integer) => new(IntegerTag, integer);

    public static implicit operator Value(string? text) => Of(text);

    public static implicit operator Value(long integer) => Of(integer);

    public static bool operator ==(Value left, Value right) => left.Equals(right);

    public static bool operator !=(Value left, Value right) => !left.Equals(right);

    public bool Equals(Value other) =>
        IsInteger || other.IsInteger
            ? IsInteger && other.IsInteger && _integer == other._integer
            : string.Equals(_text, other._text, StringComparison.Ordinal);

    public override bool Equals(object? obj) => obj is Value other && Equals(other);

    public override int GetHashCode() =>
        IsInteger ? _integer.GetHashCode() : _text is null ? 0 : _text.GetHashCode(StringComparison.Ordinal);

    /// <summary>
    /// Formats the value as <c>absent</c>, <c>42</c> or <c>"text"</c>. Text is escaped for JSON, but not for HTML.
    /// </summary>
    public override string ToString() =>
        _text is null ? "absent"
            : IsInteger ? Text : $"\"{JsonEncodedText.Encode(_text, JavaScriptEncoder.UnsafeRelaxedJsonEscaping)}\"";
}
