using System.Globalization;

namespace KvStore.Client;

/// <summary>
/// The id of a lease. It is unique in the cluster and never reused. The default value means no lease.
/// </summary>
public readonly record struct KvLeaseId(ulong Value)
{
    /// <summary>No lease.</summary>
    public static KvLeaseId None => default;

    /// <summary>Whether this value is <see cref="None"/>.</summary>
    public bool IsNone => Value == 0;

    /// <summary>Returns the id in hexadecimal.</summary>
    public override string ToString() => Value.ToString("x", CultureInfo.InvariantCulture);
}
