namespace KvStore.DataProtection;

/// <summary>Options of the Data Protection key ring in KvStore.</summary>
public sealed class KvDataProtectionOptions
{
    /// <summary>
    /// The prefix of the key ring, which must end with <c>/</c>. The default is <c>dataprotection/</c>. Keys with
    /// another <c>/</c> after the prefix belong to a different key ring.
    /// </summary>
    public string Prefix { get; set; } = "dataprotection/";

    /// <summary>The name of a client that <c>AddKeyedKvStoreClient</c> added, or null for the unnamed client.</summary>
    public string? ClientName { get; set; }
}
