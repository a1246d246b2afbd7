using Grpc.Core;

namespace KvStore.Server.Etcd;

/// <summary>The errors of etcd calls that are left out on purpose.</summary>
internal static class UnsupportedCallErrors
{
    /// <param name="command">The kvctl command that does the job, without "kvctl".</param>
    public static RpcException Use(string command, ServerCallContext context) =>
        Because($"use 'kvctl {command}' instead", context);

    public static RpcException Because(string advice, ServerCallContext context) => new(new Status(
        StatusCode.Unimplemented,
        $"KvStore does not support {context.Method[(context.Method.LastIndexOf('/') + 1)..]}: {advice}"));
}
