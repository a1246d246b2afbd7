namespace KvStore.TestRunner;

/// <summary>The run that includes a part, and whose budget pays for it.</summary>
internal enum When
{
    /// <summary>Plain <c>tools/test</c>, and also CI.</summary>
    Quick,

    CI,

    /// <summary>A build that the long groups share, and that counts for none of their budgets.</summary>
    Shared,

    Packages,
    Users,
    Faults,
    Search,
}
