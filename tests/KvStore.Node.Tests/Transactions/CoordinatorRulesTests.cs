using KvStore.Node.Transactions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;

namespace KvStore.Node.Tests.Transactions;

public sealed class CoordinatorRulesTests
{
    /// <summary>
    /// The step for each outcome and protocol. A dash marks an outcome that the protocol cannot have. A cell with three
    /// steps has one for each <see cref="Locality"/>: remote, predicted remote and local.
    /// </summary>
    private const string Table = """
        Outcome             Ordered               Parallel                         Read
        Succeeded           RunRound              RunRound                         RunRound
        PreviewLocked       -                     FallBack                         RunRound
        KeyLocked           Fail                  FallBack                         FallBack
        Aborted             Restart               FallBack                         FallBack
        TermEnded           Restart               Restart                          Restart
        RangeMoved          AwaitRange            AwaitRange                       AwaitRange
        IndexMoved          AwaitIndex            AwaitIndex                       AwaitIndex
        Failed              Fail                  Fail                             Fail
        Complete            Decide                Decide/ProposePlain/ProposePlain CheckRead
        Mispredicted        -                     FallBack                         FallBack
        IndexMissing        AwaitIndex            FallBack                         FallBack
        IndexConditionFalse RunWithFalseCondition FallBack                         FallBack
        LoadRefused         RunHalfOfLoad         RunHalfOfLoad                    -
        Unchanged           -                     -                                AnswerRead
        Changed             -                     -                                Reread
        CheckAbandoned      -                     -                                FallBack
        DecideUnavailable   Fail                  FallBack                         -
        Decided             Answer                Answer                           -
        """;

    private const string FallBack = "RunOrdered/RunOrdered/ProposePlain";

    public static TheoryData<string> Outcomes => new(Enum.GetNames<RoundOutcome>());

    [Theory, MemberData(nameof(Outcomes))]
    public void Next_follows_the_table(string outcome)
    {
        var rows = Table.Replace(nameof(FallBack), FallBack, StringComparison.Ordinal).ReplaceLineEndings("\n")
            .Split('\n').Select(line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries)).ToList();
        var row = Assert.Single(rows, cells => cells[0] == outcome);

        foreach (var (protocol, expected) in rows[0].Zip(row).Skip(1).Where(cell => cell.Second != "-"))
        {
            var steps = Array.ConvertAll(Enum.GetValues<Locality>(), locality => CoordinatorRules.Next(
                Enum.Parse<CommitProtocol>(protocol), Enum.Parse<RoundOutcome>(outcome), locality));
            var actual = steps.Distinct().Count() == 1 ? $"{steps[0]}" : string.Join('/', steps);
            Assert.Equal((protocol, expected), (protocol, actual));
        }
    }

    [Theory]
    [InlineData(CommandStatus.Ok, true, false, nameof(RoundOutcome.Succeeded))]
    [InlineData(CommandStatus.Ok, false, false, nameof(RoundOutcome.TermEnded))]
    [InlineData(CommandStatus.KeyLocked, false, false, nameof(RoundOutcome.KeyLocked))]
    [InlineData(CommandStatus.Aborted, true, false, nameof(RoundOutcome.Aborted))]
    [InlineData(CommandStatus.EpochNotMatch, true, false, nameof(RoundOutcome.RangeMoved))]
    [InlineData(CommandStatus.EpochNotMatch, true, true, nameof(RoundOutcome.IndexMoved))]
    [InlineData(CommandStatus.ResourceExhausted, true, true, nameof(RoundOutcome.Failed))]
    public void OfStep_follows_the_status_unless_the_call_has_failed(CommandStatus status, bool leadsTerm,
        bool hasIndexParts, string expected)
    {
        var error = new NodeError(NodeErrorCode.Unavailable, "no leader");

        Assert.Equal(expected, $"{CoordinatorRules.OfStep(status, error: null, leadsTerm, hasIndexParts)}");
        Assert.Equal(RoundOutcome.Failed, CoordinatorRules.OfStep(status, error, leadsTerm, hasIndexParts));
    }

    [Theory]
    [InlineData(true, 2, nameof(RoundOutcome.Unchanged))]
    [InlineData(false, 1, nameof(RoundOutcome.Changed))]
    [InlineData(false, 2, nameof(RoundOutcome.CheckAbandoned))]
    [InlineData(null, 0, nameof(RoundOutcome.CheckAbandoned))]
    public void OfCheck_gives_up_at_the_third_change_or_without_an_answer(bool? areUnchanged, int failedChecks,
        string expected) => Assert.Equal(expected, $"{CoordinatorRules.OfCheck(areUnchanged, failedChecks)}");

    [Theory]
    [InlineData(CommandStatus.Ok, nameof(RoundOutcome.Decided))]
    [InlineData(CommandStatus.FailedPrecondition, nameof(RoundOutcome.Decided))]
    [InlineData(CommandStatus.Aborted, nameof(RoundOutcome.Aborted))]
    [InlineData(CommandStatus.EpochNotMatch, nameof(RoundOutcome.RangeMoved))]
    public void OfDecide_takes_a_refusal_as_the_answer_unless_another_attempt_may_succeed(CommandStatus status,
        string expected) => Assert.Equal(expected, $"{CoordinatorRules.OfDecide(status, error: null)}");

    [Theory]
    [InlineData(NodeErrorCode.Unavailable, false, nameof(RoundOutcome.DecideUnavailable))]
    [InlineData(NodeErrorCode.Unavailable, true, nameof(RoundOutcome.Failed))]
    [InlineData(NodeErrorCode.NotLeader, false, nameof(RoundOutcome.Failed))]
    public void OfDecide_permits_no_further_attempt_if_the_Decide_may_still_commit(NodeErrorCode code, bool isUnknown,
        string expected)
    {
        var error = new NodeError(code, "not proposed") { OutcomeUnknown = isUnknown };

        Assert.Equal(expected, $"{CoordinatorRules.OfDecide(default, error)}");
    }
}
