namespace KvStore.Bench.Data;

/// <summary>Generates values that do not compress, so that compression cannot shrink a benchmark's work.</summary>
internal static class RandomValues
{
    public static byte[] Create(int bytes)
    {
        var value = new byte[bytes];
        Random.Shared.NextBytes(value);
        return value;
    }
}
