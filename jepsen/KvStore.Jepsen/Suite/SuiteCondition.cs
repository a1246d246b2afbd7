namespace KvStore.Jepsen.Suite;

/// <summary>The outcome that a run of the suite must have, and the permission that it needs.</summary>
internal enum SuiteCondition
{
    /// <summary>The run must find no problem.</summary>
    Pass,
    /// <summary>The run must find no problem. It is skipped unless the user is root.</summary>
    Root,
    /// <summary>The run must find a violation, which shows that the checker can detect one.</summary>
    Violation,
}
