namespace KvStore.Client;

/// <summary>
/// The type of an element of a <see cref="KvKey"/>. Elements of different types sort in the order Boolean, Date,
/// Double, Guid, Integer, Decimal, String, Time, Bytes.
/// </summary>
public enum KvKeyPartKind
{
    /// <summary>A Boolean. False sorts before true.</summary>
    Boolean,
    /// <summary>A floating-point number. It does not sort among integers.</summary>
    Double,
    /// <summary>A GUID, which sorts like its text. Version 7 GUIDs therefore sort by time.</summary>
    Guid,
    /// <summary>A signed or unsigned integer of up to 64 bits. All integer types share one encoding.</summary>
    Integer,
    /// <summary>A string, which sorts by Unicode code point.</summary>
    String,
    /// <summary>A point in time. The offset from UTC is not stored.</summary>
    Time,
    /// <summary>A byte array, which sorts as unsigned bytes.</summary>
    Bytes,
    /// <summary>A calendar date. It does not sort among points in time.</summary>
    Date,
    /// <summary>A decimal number. It does not sort among integers or floating-point numbers.</summary>
    Decimal,
}
