using System.Runtime.CompilerServices;

namespace KvStore.Integrations.Tests.Support;

/// <summary>Keeps Aspire and its child processes from contacting anything but the servers of these tests.</summary>
internal static class Isolation
{
#pragma warning disable CA2255 // The settings must be in place before any test starts a process.
    [ModuleInitializer]
#pragma warning restore CA2255
    internal static void Apply()
    {
        foreach (var name in (string[])["ASPIRE_VERSION_CHECK_DISABLED", "ASPIRE_DASHBOARD_TELEMETRY_OPTOUT",
            "ASPIRE_CLI_TELEMETRY_OPTOUT", "DOTNET_CLI_TELEMETRY_OPTOUT", "DOTNET_CLI_WORKLOAD_UPDATE_NOTIFY_DISABLE"])
            Environment.SetEnvironmentVariable(name, "true");
        foreach (var name in (string[])["ASPIRE_DCP_USE_DEVELOPER_CERTIFICATE", "ASPIRE_ENABLE_CONTAINER_TUNNEL"])
            Environment.SetEnvironmentVariable(name, "false");
        // Replace PATH, because Aspire's orchestrator probes every container engine that it finds there.
        Environment.SetEnvironmentVariable("PATH", AppContext.BaseDirectory);
        // Aspire and Orleans block threads while they start, and the pool adds threads slowly.
        ThreadPool.SetMinThreads(32, 32);
    }
}
