using Google.Protobuf.Reflection;
using KvStore.Protocol.V1;
using KvStore.Protocol.V1.Locking;

namespace KvStore.Server.Tests.Configuration;

/// <summary>docs/reference/grpc-api.md lists every call of the .proto files with its request and response.</summary>
public sealed class GrpcApiPageTests
{
    [Fact]
    public void The_page_has_every_call()
    {
        FileDescriptor[] files =
        [
            KvReflection.Descriptor, WatchReflection.Descriptor, LeaseReflection.Descriptor, LockReflection.Descriptor,
            ClusterReflection.Descriptor, MembersReflection.Descriptor, RecoveryReflection.Descriptor,
            BackupReflection.Descriptor, StandbyReflection.Descriptor, UsersReflection.Descriptor,
            MonitoringReflection.Descriptor, RangesReflection.Descriptor, KeyspacesReflection.Descriptor,
            IndexReflection.Descriptor, MigrationReflection.Descriptor, DiagnosticsReflection.Descriptor,
        ];
        var calls = from file in files
                    from service in file.Services
                    from method in service.Methods
                    select $"| `{service.Name}.{method.Name}` | {Message(method.InputType, method.IsClientStreaming)} "
                        + $"| {Message(method.OutputType, method.IsServerStreaming)} ";
        var rows = from line in File.ReadLines(Path.Combine(TestPaths.Root, "docs", "reference", "grpc-api.md"))
                   where line.StartsWith("| `", StringComparison.Ordinal)
                   select string.Join('|', line.Split('|').Take(4));
        Assert.Equal(calls, rows);
    }

    private static string Message(MessageDescriptor type, bool streams) => $"{(streams ? "stream " : "")}`{type.Name}`";
}
