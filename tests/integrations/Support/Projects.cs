using System.Reflection;
using Aspire.Hosting;

namespace KvStore.Integrations.Tests.Support;

/// <summary>Corresponds to the classes that an app host generates for the projects that it references.</summary>
internal static class Projects
{
    internal sealed class Api : IProjectMetadata
    {
        public string ProjectPath => Path.Combine(
            typeof(Api).Assembly.GetCustomAttributes<AssemblyMetadataAttribute>()
                .Single(metadata => metadata.Key == "apphostprojectpath").Value!,
            "KvStore.Integrations.Tests.csproj");

        public LaunchSettings LaunchSettings { get; } = new();
    }
}
