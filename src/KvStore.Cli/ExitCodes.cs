using KvStore.Backup;
using KvStore.Client;

namespace KvStore.Cli;

/// <summary>Maps exceptions to exit codes.</summary>
internal static class ExitCodes
{
    public const string Help = """
        Exit codes:
          0  success
          1  other error
          2  invalid arguments or options
          3  not found: the key, keyspace, index, node, group, lease or lock does not exist
          4  comparison failed: a key is not as expected, or a unique value is taken
          5  unavailable: no node could serve the call, or all nodes were overloaded
          6  timeout: a write may have taken effect
          7  fenced: the fencing token is not the newest
          8  permission denied
          9  lock lost: the command that ran under the lock was terminated
         10  violation: kvctl check gave the verdict NotLinearizable
         11  undecided: kvctl check gave the verdict Unknown
         12  position lost: kvctl change-feed cannot continue without skipping changes
        """;

    public static ExitCode Of(Exception error) => error switch
    {
        CommandException e => e.Code,
        KvBackupException { InnerException: KvException cause } => Of(cause),
        KvBackupException { Error: KvBackupError.InvalidArgument } => ExitCode.Usage,
        KvBackupException { Error: KvBackupError.NotFound or KvBackupError.NothingRestored } => ExitCode.NotFound,
        KvBackupException { Error: KvBackupError.PermissionDenied } => ExitCode.Permission,
        KvBackupException { Error: KvBackupError.PositionLost } => ExitCode.PositionLost,
        KvBackupException { Error: KvBackupError.Conflict } => ExitCode.CompareFailed,
        KvInvalidArgumentException { Reason: KvErrorReason.MemoryFull } => ExitCode.Unavailable,
        KvException { Reason: KvErrorReason.OutOfBounds or KvErrorReason.PatchTestFailed } => ExitCode.CompareFailed,
        KvException { Reason: KvErrorReason.UniqueViolation } => ExitCode.CompareFailed,
        KvInvalidArgumentException or KvNotColocatedException => ExitCode.Usage,
        KvNotFoundException or KvLockNotFoundException or KvLeaseNotFoundException => ExitCode.NotFound,
        KvUnavailableException or KvResourceExhaustedException => ExitCode.Unavailable,
        KvTimeoutException => ExitCode.Deadline,
        KvFencedException => ExitCode.Fenced,
        KvPermissionDeniedException => ExitCode.Permission,
        _ => ExitCode.Error,
    };
}
