namespace KvStore.Linearizability.Search;

/// <summary>
/// The sequential specification against which a history is checked. States are identified by numbers. State 0 is the
/// initial state, in which all keys are absent.
/// </summary>
internal interface IModel
{
    /// <summary>
    /// Computes the state after an operation. Returns false if the operation's recorded result is impossible in the
    /// given state. Operations are numbered as in <see cref="ComponentPlan"/>.
    /// </summary>
    bool TryStep(int state, int operation, out int next);

    /// <summary>Whether the operation leaves the state unchanged whenever it is legal.</summary>
    bool IsReadOnly(int operation);

    /// <summary>Whether the operation is legal in every state and overwrites the whole state.</summary>
    bool IsBlindWrite(int operation);

    /// <summary>
    /// Whether an operation of unknown outcome can be ignored, because every valid order that includes it has an
    /// equivalent order without it.
    /// </summary>
    bool IsUseless(int operation);

    /// <summary>Whether two operations of unknown outcome have the same effect.</summary>
    bool AreAlike(int left, int right);

    int AlikeHash(int operation);

    /// <summary>Formats a state as text.</summary>
    string Describe(int state);
}
