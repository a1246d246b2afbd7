namespace KvStore.Metamorphic;

/// <summary>What the client saw in one step, in a form that is equal in both runs.</summary>
internal sealed record Outcome(string Command, string Arguments, string Result)
{
    public bool IsError { get; init; }

    /// <summary>
    /// Whether the step needed history that a merge or a restore has dropped. If so, the two runs may differ.
    /// </summary>
    public bool IsExcused { get; init; }

    public override string ToString() => $"{Command}({Arguments}) => {Result}";
}
