namespace KvStore.Metamorphic.Clients;

/// <summary>
/// The keyspaces and keys that the test's commands use. A unit is a key prefix, such as "a/", whose keys the test never
/// splits across ranges.
/// </summary>
internal static class Keys
{
    public const string Default = "default", Etcd = "etcd", Anywhere = "anywhere", ByPrefix = "prefix", Never = "never";

    public static readonly string[] Droppable = [Anywhere, ByPrefix, Never];
    public static readonly string[] Keyspaces = [Default, Etcd, .. Droppable];

    /// <summary>
    /// The key prefixes of all units. The keyspace "default" starts with two ranges, each of which contains two of
    /// these units.
    /// </summary>
    public static readonly string[] Units = ["a/", "d/", "h/", "k/", "p/"];

    public static string UnitOf(string key) => key[..(key.IndexOf('/') + 1)];
}
