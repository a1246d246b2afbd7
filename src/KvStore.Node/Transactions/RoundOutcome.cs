namespace KvStore.Node.Transactions;

/// <summary>How a round of an attempt has ended. The check of a read and the Decide also count as rounds.</summary>
internal enum RoundOutcome
{
    /// <summary>Every step of the round has succeeded.</summary>
    Succeeded,

    /// <summary>Every step has succeeded, but a preview has found one of its keys locked.</summary>
    PreviewLocked,

    /// <summary>A group has refused a step because of a key lock.</summary>
    KeyLocked,

    /// <summary>The attempt has lost a lock, or a preview has failed or is outdated.</summary>
    Aborted,

    /// <summary>This node no longer leads in the attempt's term, so the attempt cannot commit.</summary>
    TermEnded,

    /// <summary>A range of the transaction is closed or has left its group.</summary>
    RangeMoved,

    /// <summary>A range is closed or has left its group after the parts in indexes were determined.</summary>
    IndexMoved,

    /// <summary>A step or the Decide has ended with any other error or refusal.</summary>
    Failed,

    /// <summary>No round remains, and the results of all parts fit together.</summary>
    Complete,

    /// <summary>No round remains, but the parts have run on a wrongly predicted path or with wrong entries.</summary>
    Mispredicted,

    /// <summary>The groups and the cluster map disagree about an index that is being created or dropped.</summary>
    IndexMissing,

    /// <summary>A condition on an index is false, although the records have run as if it held.</summary>
    IndexConditionFalse,

    /// <summary>One of several puts of a load would be refused.</summary>
    LoadRefused,

    /// <summary>The previews of a read show one state.</summary>
    Unchanged,

    /// <summary>The keys of a read have changed since their previews.</summary>
    Changed,

    /// <summary>The keys of a read have changed too often, or a group has not answered the check soon.</summary>
    CheckAbandoned,

    /// <summary>
    /// The group could not take the Decide. A full log, for example, refuses a Decide that carries data, but only makes
    /// a Prepare wait.
    /// </summary>
    DecideUnavailable,

    /// <summary>The Decide has been applied, and its result is the caller's answer.</summary>
    Decided,
}
