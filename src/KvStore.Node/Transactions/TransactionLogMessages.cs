using KvStore.Raft;
using KvStore.StateMachine.CrossRange;
using Microsoft.Extensions.Logging;

namespace KvStore.Node.Transactions;

internal static partial class TransactionLogMessages
{
    [LoggerMessage(80, LogLevel.Warning,
        "Group {Group}: transaction {Transaction} has held key locks, starting at {Key}, for {Seconds} s. They stay "
        + "until its coordinator, group {Coordinator}, reports the outcome")]
    public static partial void Stuck(ILogger logger, GroupId group, AttemptId transaction, string key, long seconds,
        GroupId coordinator);

    [LoggerMessage(81, LogLevel.Warning, "After the recovery, {Description}")]
    public static partial void Torn(ILogger logger, string description);
}
