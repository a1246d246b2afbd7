using KvStore.Node;
using KvStore.Protocol.Wire;
using KvStore.Server.Overload;
using KvStore.Server.Requests;
using KvStore.Server.Telemetry;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Session;

/// <summary>A write batch of one session that has been proposed and is waiting for its outcome.</summary>
internal sealed class SessionWrite(SessionOutput output, ulong[] ids, OperationKind[] kinds, BatchTelemetry telemetry,
    RangeDescriptor? range, Permit permit) : WriteBatch
{
    private ServedCall Call => telemetry.CallOf(0, Commands.Count, Origin, range);

    public override void Applied(ReadOnlySpan<CommandResult> results) => BufferResults(results).Flush();

    public override void Failed(NodeError error)
    {
        permit.Release(WorkOutcome.Unmeasured);
        Record(results: [], error.Code);
        output.Refuse(ids.AsSpan(0, Commands.Count), error);
    }

    internal override IResponseBuffer BufferResults(ReadOnlySpan<CommandResult> results)
    {
        permit.Release(WorkOutcome.Served);
        Record(results, error: null);
        if (range is not null && AllLackSession(results))
            output.Refuse(ids.AsSpan(0, results.Length), CommandResponses.ForThisAttempt(
                SessionErrors.Explain(CommandResponses.ErrorOf(results[0])!, Commands.Session, range.Group)));
        else output.Buffer(ids, kinds, results);
        return output;
    }

    /// <summary>It runs on a worker of the node, which an exception would stop.</summary>
    private void Record(ReadOnlySpan<CommandResult> results, NodeErrorCode? error)
    {
        try
        {
            for (var i = 0; i < results.Length; i++)
                telemetry.End(i, CommandResponses.ErrorOf(results[i]) is { } own ? output.Report(own).Code : null);
            var now = error is null ? telemetry.Answered(0, results.Length) : telemetry.End(0, Commands.Count, error);
            telemetry.Calls.Record(Call, this, results, error, now);
        }
        catch (Exception e)
        {
            output.ReportUnrecorded(e);
        }
    }

    private static bool AllLackSession(ReadOnlySpan<CommandResult> results)
    {
        foreach (ref readonly var result in results)
            if (result.Status != CommandStatus.SessionExpired) return false;
        return true;
    }
}
