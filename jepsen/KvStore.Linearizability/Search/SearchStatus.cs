namespace KvStore.Linearizability.Search;

/// <summary>The status of a search after it has run for a limited number of steps.</summary>
internal enum SearchStatus
{
    /// <summary>The search has used its steps and is not finished.</summary>
    Running,

    /// <summary>The search found a valid order of all required operations.</summary>
    Found,

    /// <summary>The search tried every possibility and found no valid order.</summary>
    Exhausted,
}
