using System.Text.RegularExpressions;

namespace KvStore.Conventions.Tests;

/// <summary>Keeps the code that test projects share in libraries, and the starting of nodes in the fixtures.</summary>
public sealed class FixtureTests
{
    private static readonly string[] MayCreateServers =
    [
        "tests/KvStore.Fixtures/",
        // These tests are built against the packages, without the fixtures.
        "tests/integrations/",
        // These test the server's constructor and its StopAsync method.
        "tests/KvStore.Server.Tests/Configuration/OptionsObjectTests.cs",
        "tests/KvStore.Grpc.Tests/Server/StreamTests.cs",
    ];

    [Fact]
    public void No_test_project_compiles_the_source_files_of_another()
    {
        var tests = Path.Combine(Repository.Root, "tests") + Path.DirectorySeparatorChar;
        Assert.Empty(
            from project in Repository.Files("*.Tests.csproj").Append(tests + "Directory.Build.props")
            from include in Repository.Items(project, "Compile").SelectMany(list => list.Split(';'))
            where Path.GetFullPath(include, Path.GetDirectoryName(project)!).StartsWith(tests, StringComparison.Ordinal)
            select $"{Path.GetFileName(project)} links {include}. Move the file to a library and reference that.");
    }

    [Fact]
    public void Only_the_fixtures_create_servers()
    {
        var creation = new Regex(@"new\s+(\w+\.)*KvStoreServer\(|\bKvStoreServer\??\s+\w+\s*=\s*new\(");
        Assert.Empty(
            from source in Repository.Sources("tests")
            where !MayCreateServers.Any(path => source.Path.StartsWith(path, StringComparison.Ordinal))
                && creation.IsMatch(string.Join('\n', source.Lines))
            select $"{source.Path} creates a server. Use SingleNode or SomeNodes.");
    }
}
