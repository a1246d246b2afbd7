using Microsoft.Extensions.Logging;

namespace KvStore.Client.Internal.Leases;

/// <summary>The log messages of leases.</summary>
internal static partial class LeaseLogMessages
{
    [LoggerMessage(22, LogLevel.Warning, "The lost lease {Lease} could not be revoked and will expire: {Reason}")]
    public static partial void LostLeaseLeft(ILogger logger, KvLeaseId lease, string reason);
}
