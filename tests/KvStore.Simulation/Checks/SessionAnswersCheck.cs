using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Sessions;

namespace KvStore.Simulation.Checks;

/// <summary>
/// Checks that all responses to writes with the same session and sequence number are equal, regardless of when they
/// arrive and which node sends them.
/// </summary>
internal sealed class SessionAnswersCheck(Findings findings)
{
    public const string Name = "sessions apply once";

    private readonly Dictionary<(SessionId, ulong), CommandResult> _answers = [];

    public void Answered(SessionId session, ulong sequence, in CommandResult answer)
    {
        if (session.IsNone
            || answer.Status is CommandStatus.SessionExpired or CommandStatus.EpochNotMatch
                or CommandStatus.FenceUnregistered or CommandStatus.ResourceExhausted or CommandStatus.KeyLocked)
            return;
        if (_answers.TryAdd((session, sequence), answer)) return;
        var first = _answers[(session, sequence)];
        if ((first.Status, first.Revision, first.Flag, first.Number) != (answer.Status, answer.Revision, answer.Flag,
            answer.Number) || !first.Response.AsSpan().SequenceEqual(answer.Response))
            findings.Report(Name,
                $"sequence {sequence} of session {session.Index} in group {session.Group} was answered with "
                + $"{first} and then with {answer}");
    }
}
