using Microsoft.Extensions.Logging;

namespace KvStore.Protocol.Tls;

internal static partial class CredentialLogMessages
{
    [LoggerMessage(1, LogLevel.Information, "New certificate: {Subject}, valid until {Ends:u}.")]
    public static partial void Taken(ILogger logger, string subject, DateTimeOffset? ends);

    [LoggerMessage(2, LogLevel.Error, "The new certificates were rejected; the previous ones remain in use: {Reason}")]
    public static partial void Refused(ILogger logger, string reason);

    [LoggerMessage(3, LogLevel.Warning, "{File} expires on {Ends:u}. Renew it with kvctl cert renew.")]
    public static partial void Ends(ILogger logger, string file, DateTime ends);

    [LoggerMessage(4, LogLevel.Warning, "The CA {Subject} of {File} expires on {Ends:u}. Rotate the CA.")]
    public static partial void AuthorityEnds(ILogger logger, string subject, string file, DateTime ends);
}
