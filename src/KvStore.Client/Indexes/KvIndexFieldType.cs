namespace KvStore.Client.Indexes;

/// <summary>The type of an indexed field, which determines its valid values and their order.</summary>
public enum KvIndexFieldType
{
    /// <summary>A JSON string, ordered by code point.</summary>
    Text = 0,
    /// <summary>A JSON number that is a signed 64-bit integer.</summary>
    Integer = 1,
    /// <summary>A JSON number, compared as a <see cref="double"/>.</summary>
    Number = 2,
    /// <summary>A JSON Boolean. False sorts before true.</summary>
    Boolean = 3,
    /// <summary>A JSON string with a time and an offset (RFC 3339), ordered by its instant.</summary>
    Time = 4,
    /// <summary>A JSON string of 32 hexadecimal digits with four hyphens, in either case.</summary>
    Uuid = 5,
    /// <summary>A part of the record's key, which <see cref="KvIndexField.Tenant"/> describes.</summary>
    Tenant = 6,
}
