using Google.Protobuf.Reflection;
using Grpc.Core;
using Grpc.Health.V1;
using Grpc.Reflection;
using KvStore.Protocol.V1;
using KvStore.Protocol.V1.Locking;

namespace KvStore.Server.Grpc;

/// <summary>
/// gRPC server reflection, with which tools such as grpcurl list and describe a node's services. The standard mapping
/// cannot be used, because it finds services by type and a node maps its services as instances.
/// </summary>
internal static class Reflection
{
    public static readonly FileDescriptor[] Served =
    [
        KvReflection.Descriptor, WatchReflection.Descriptor, LeaseReflection.Descriptor, LockReflection.Descriptor,
        ClusterReflection.Descriptor, MembersReflection.Descriptor, RecoveryReflection.Descriptor,
        BackupReflection.Descriptor, UsersReflection.Descriptor, MonitoringReflection.Descriptor,
        StandbyReflection.Descriptor,
        RangesReflection.Descriptor, KeyspacesReflection.Descriptor, HealthReflection.Descriptor,
        MigrationReflection.Descriptor, DiagnosticsReflection.Descriptor, IndexReflection.Descriptor,
        global::Grpc.Reflection.V1.ReflectionReflection.Descriptor,
        global::Grpc.Reflection.V1Alpha.ReflectionReflection.Descriptor,
    ];

    /// <summary>Returns both versions of the reflection service, because older tools support only v1alpha.</summary>
    public static IEnumerable<ServerServiceDefinition> Services()
    {
        var names = Served.SelectMany(file => file.Services).Select(service => service.FullName).ToList();
        var symbols = SymbolRegistry.FromFiles(Served);
        yield return global::Grpc.Reflection.V1.ServerReflection.BindService(
            new ReflectionV1ServiceImpl(names, symbols));
        yield return global::Grpc.Reflection.V1Alpha.ServerReflection.BindService(
            new ReflectionServiceImpl(names, symbols));
    }
}
