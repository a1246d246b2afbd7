namespace KvStore.Jepsen.Workloads;

/// <summary>Retries the reads at the end of a run, after the cluster has been healed.</summary>
internal static class FinalReads
{
    private const int AttemptsMax = 12;

    /// <returns>Whether an attempt succeeded.</returns>
    public static async Task<bool> RepeatAsync(Func<Task<bool>> read)
    {
        for (var i = 0; i < AttemptsMax; i++)
            if (await read()) return true;
        return false;
    }

    public static async Task<bool> AllAsync(IEnumerable<string> keys, Func<string, Task<bool>> read)
    {
        foreach (var key in keys)
            if (!await RepeatAsync(() => read(key))) return false;
        return true;
    }
}
