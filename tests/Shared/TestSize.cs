namespace KvStore.Tests;

/// <summary>Chooses between the quick size of a test and its full size, which <c>tools/soak tests</c> runs.</summary>
public static class TestSize
{
    public static int Of(int quick, int full) =>
        Environment.GetEnvironmentVariable("KV_TEST_SIZE") == "full" ? full : quick;
}
