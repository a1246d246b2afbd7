using System.Text.RegularExpressions;

namespace KvStore.Server.Configuration;

/// <summary>
/// Recognizes the environment variables that Kubernetes and container links set automatically for a service or
/// container named <c>kvstore</c> or <c>kvstore-…</c>. They have the same prefix as settings, but are not settings.
/// </summary>
internal static partial class PlatformVariables
{
    /// <summary>
    /// Whether the name and the value match such a variable. <c>KVSTORE_PORT=7101</c> does not match, because a user
    /// must have intended it as a setting.
    /// </summary>
    public static bool Contains(string name, string value) =>
        Named().IsMatch(name) || (name.EndsWith("_PORT", StringComparison.Ordinal) && Url().IsMatch(value))
            || (name.EndsWith("_NAME", StringComparison.Ordinal) && LinkName().IsMatch(value));

    [GeneratedRegex(
        @"^KVSTORE_([A-Z0-9_]+_)?(SERVICE_HOST|SERVICE_PORT(_[A-Z0-9_]+)?|PORT_[0-9]+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)$|^KVSTORE_([A-Z0-9_]+_)?ENV_")]
    private static partial Regex Named();

    [GeneratedRegex(@"^(tcp|udp|sctp)://[^/]+:[0-9]+$")]
    private static partial Regex Url();

    [GeneratedRegex(@"^/[^/]+/[^/]+$")]
    private static partial Regex LinkName();
}
