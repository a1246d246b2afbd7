using Grpc.Core;
using KvStore.Server.Api;

namespace KvStore.Server.Methods;

/// <summary>Finds the declarations of gRPC methods.</summary>
internal static class MethodTable
{
    public static readonly ApiMethod[] All = [.. NativeMethodTable.All, .. EtcdMethodTable.All];

    private static readonly Dictionary<string, ApiMethod> ByName = All.ToDictionary(method => method.FullName);

    /// <summary>Returns null for the name of a route, or of a method of the health service.</summary>
    public static ApiMethod? Find(string fullName) => ByName.GetValueOrDefault(fullName);

    /// <summary>Returns the only method that has these messages, or the only unary one.</summary>
    public static ApiMethod Of<TRequest, TResponse>() => ByMessages<TRequest, TResponse>.Found;

    private static class ByMessages<TRequest, TResponse>
    {
        public static readonly ApiMethod Found =
            Array.FindAll(All, method => method.Wire is Method<TRequest, TResponse>) is var found && found.Length == 1
                ? found[0] : found.Single(method => !method.IsStream);
    }
}
