namespace KvStore.Client.Recipes;

/// <summary>A registered instance of a service.</summary>
/// <param name="Service">The service's name.</param>
/// <param name="Instance">The instance's name, which is unique within the service.</param>
/// <param name="Address">The address that the instance registered.</param>
/// <param name="Health">The health that the instance last reported.</param>
/// <param name="Lease">The lease of the registration, or <see cref="KvLeaseId.None"/> if the key was written without
/// one.</param>
public sealed record KvServiceInstance(string Service, string Instance, string Address, KvServiceHealth Health,
    KvLeaseId Lease)
{
    private const string ServingWord = "serving", NotServingWord = "not-serving";

    /// <summary>Returns the stored value, which consists of the health status, a space and the address.</summary>
    internal static string ValueOf(KvServiceHealth health, string address) => health switch
    {
        KvServiceHealth.Serving => $"{ServingWord} {address}",
        KvServiceHealth.NotServing => $"{NotServingWord} {address}",
        _ => throw new KvInvalidArgumentException($"The health is {health}; it must be Serving or NotServing."),
    };

    internal static KvServiceInstance Read(string service, string instance, KvEntry entry)
    {
        var value = entry.ValueText;
        var space = value.IndexOf(' ', StringComparison.Ordinal);
        var health = space < 0 ? KvServiceHealth.Unknown : value[..space] switch
        {
            ServingWord => KvServiceHealth.Serving,
            NotServingWord => KvServiceHealth.NotServing,
            _ => KvServiceHealth.Unknown,
        };
        return new KvServiceInstance(service, instance,
            health == KvServiceHealth.Unknown ? value : value[(space + 1)..], health, entry.Lease);
    }
}
