using System.Reflection;
using Aspire.Hosting;

namespace KvStore.Integrations.Tests.Support;

/// <summary>A fake of the <c>Projects</c> classes that an Aspire app host generates for its references.</summary>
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
