namespace KvStore.Linearizability.Search;

/// <summary>
/// The precondition and effect of an operation, given its recorded result. A and B are the operands of the
/// <see cref="CompiledOperation"/>.
/// </summary>
internal enum CompiledKind : byte
{
    /// <summary>The state must equal operand A.</summary>
    Get,

    /// <summary>The state becomes operand A.</summary>
    Put,

    /// <summary>The state must equal operand B, and becomes operand A.</summary>
    Swapped,

    /// <summary>The state must differ from operand B.</summary>
    Mismatched,

    /// <summary>A compare-and-swap of unknown outcome. If the state equals operand B, it becomes operand A.</summary>
    PerhapsSwapped,

    /// <summary>The key must exist, and is deleted.</summary>
    Existed,

    /// <summary>The key must not exist.</summary>
    Missing,

    /// <summary>The text of operand A is appended to the state.</summary>
    Append,

    /// <summary>A transaction. Operand A is its index in the model's list of transactions.</summary>
    Transaction,
}
