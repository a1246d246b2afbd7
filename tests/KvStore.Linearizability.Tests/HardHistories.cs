namespace KvStore.Linearizability.Tests;

/// <summary>Histories that are expensive to check.</summary>
internal static class HardHistories
{
    /// <summary>
    /// Returns concurrent writes and a read of a value that was never written. To reject the read, a checker must try
    /// every order of the writes, which takes about n · 2ⁿ configurations.
    /// </summary>
    public static IEnumerable<Operation> ReadOfNothing(string key, int writes, int firstClient = 0)
    {
        for (var i = 0; i < writes; i++) yield return Operation.Put(firstClient + i, key, i, call: 0).Returned(at: 100);
        yield return Operation.Get(firstClient, key, call: 200).ReturnedValue("never written", at: 300);
    }

    /// <summary>Returns concurrent appends to a list, and a final read that no order of them can explain.</summary>
    public static IEnumerable<Operation> ListReadOfNothing(string key, int appends)
    {
        for (var i = 0; i < appends; i++) yield return Operation.Append(i, key, $"{i},", call: 0).Returned(at: 100);
        yield return Operation.Get(0, key, call: 200).ReturnedValue("x", at: 300);
    }

    public static IEnumerable<Operation> StaleRead(string key, int client) =>
    [
        Operation.Put(client, key, "old", call: 0).Returned(at: 10),
        Operation.Put(client, key, "new", call: 20).Returned(at: 30),
        Operation.Get(client, key, call: 40).ReturnedValue("old", at: 50),
    ];
}
