namespace KvStore.Node.Transactions;

/// <summary>What the <see cref="Coordinator"/> does after a round. All but the first three end the attempt.</summary>
internal enum NextStep
{
    RunRound,

    /// <summary>Checks that the keys of a read have not changed since their previews.</summary>
    CheckRead,

    Decide,

    /// <summary>Answers the caller with the result of the Decide.</summary>
    Answer,

    /// <summary>Answers the caller from the previews.</summary>
    AnswerRead,

    Fail,

    /// <summary>Starts another attempt with the same protocol.</summary>
    Restart,

    /// <summary>Starts another attempt of a read, and counts the failed check.</summary>
    Reread,

    /// <summary>Starts an attempt with the ordered protocol, which can wait for locks.</summary>
    RunOrdered,

    /// <summary>Starts another attempt, in which the condition on an index is known to be false.</summary>
    RunWithFalseCondition,

    /// <summary>Starts another attempt with the first half of a load.</summary>
    RunHalfOfLoad,

    /// <summary>Proposes the batch as a plain write, because it seems to need no other group.</summary>
    ProposePlain,

    /// <summary>Returns the batch to the write path later, or refuses it if no range has ever moved.</summary>
    AwaitRange,

    /// <summary>Returns the batch to the write path later, when its indexes may have settled.</summary>
    AwaitIndex,
}
