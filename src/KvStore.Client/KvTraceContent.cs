namespace KvStore.Client;

/// <summary>The data that appears in the spans of a client's calls.</summary>
public enum KvTraceContent
{
    /// <summary>Neither keys nor values.</summary>
    None,
    /// <summary>The key, in the attribute <c>kvstore.key</c>.</summary>
    Keys,
    /// <summary>The key and the written value, in the attributes <c>kvstore.key</c> and <c>kvstore.value</c>.</summary>
    KeysAndValues,
}
