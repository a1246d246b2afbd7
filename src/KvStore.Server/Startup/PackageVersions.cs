extern alias sdk;

using sdk::KvStore.Client;

namespace KvStore.Server.Startup;

/// <summary>The versions of the server and the SDK, which must match because they share internals.</summary>
internal static class PackageVersions
{
    public static string Server => Of(typeof(KvStoreServer));

    public static string Client => Of(typeof(KvClient));

    /// <exception cref="InvalidOperationException">The versions differ.</exception>
    public static void RequireSame(string server, string client)
    {
        if (server == client) return;

        throw new InvalidOperationException($"The application has KvStore.Server {server} and KvStore.Client {client}. "
            + "Use the same version of all KvStore packages.");
    }

    private static string Of(Type type) => type.Assembly.GetName().Version!.ToString(3);
}
