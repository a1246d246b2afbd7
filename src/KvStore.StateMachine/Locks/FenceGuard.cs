using System.Text;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Ranges;

namespace KvStore.StateMachine.Locks;

/// <summary>
/// Whether a fenced command may be executed. Asked after ownership and session and before any compare
/// (docs/internals/promises.md). In the lock's home the holder's token counts, in any other group what its home has
/// admitted here.
/// </summary>
internal sealed class FenceGuard(RangeTable ranges, LockTable locks, FenceTable fences)
{
    /// <returns>Null: it may. Else why not: nothing of the command is applied then.</returns>
    public CommandResult? Check(HostedRange range, scoped in FenceView fence) =>
        Check(range, Encoding.UTF8.GetString(fence.Lock), fence.Token);

    /// <inheritdoc cref="Check(HostedRange, in FenceView)"/>
    public CommandResult? Check(HostedRange range, string name, ulong token)
    {
        var status = ranges.Find(KeyspaceId.System, LockKeys.KeyOf(name)) is not null
            ? locks.Check(name, token) : fences.Check(name, token);
        return status switch
        {
            CommandStatus.Ok => null,
            CommandStatus.Fenced =>
                Refused(status, range,
                    $"lock '{name}': token {token} does not hold it any more; nothing changed"),
            CommandStatus.LockNotFound =>
                Refused(status, range,
                    $"fence: token {token} was never given out, so lock '{name}' was never held with it; nothing changed"),
            _ => new CommandResult(status, range.Revision),
        };
    }

    /// <summary>The reason is part of the state hash, so its wording must be the same in every release.</summary>
    private static CommandResult Refused(CommandStatus status, HostedRange range, FormattableString reason) =>
        new(status, range.Revision)
        {
            Response = Encoding.UTF8.GetBytes(reason.ToString(System.Globalization.CultureInfo.InvariantCulture)),
        };
}
