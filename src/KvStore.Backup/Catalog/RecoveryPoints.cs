using System.Globalization;

namespace KvStore.Backup.Catalog;

/// <summary>Formats recovery points, which are whole seconds, for messages.</summary>
internal static class RecoveryPoints
{
    private const string Utc = "yyyy-MM-dd'T'HH:mm:ss'Z'";

    public static string Format(DateTimeOffset time) => time.UtcDateTime.ToString(Utc, CultureInfo.InvariantCulture);

    public static string Format(long second) => Format(DateTimeOffset.FromUnixTimeSeconds(second));
}
