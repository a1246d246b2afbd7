using System.Text.Json.Nodes;
using System.Xml.Linq;
using NodaTime.TimeZones;

namespace KvStore.Conventions.Tests;

/// <summary>Keeps the libraries on the minimum versions of their dependencies, and programs on the newest.</summary>
public sealed class DependencyVersionTests
{
    /// <summary>
    /// The minimums that the previous release did not require, such as "NodaTime 3.3.7", each with the reason to
    /// require it now.
    /// </summary>
    private static readonly Dictionary<string, string> Reasons = [];

    [Fact]
    public void No_minimum_is_higher_than_in_the_previous_release_without_a_reason()
    {
        var release = Lines("tests/releases/commits")[^1].Split(' ')[0];
        var required = Lines($"tests/releases/{release}/dependencies").Select(line => line.Split(' '))
            .ToDictionary(words => words[0], words => Version.Parse(words[1]));

        Assert.Empty(
            from minimum in VersionsOf("Minimum")
            let isRaised = !required.TryGetValue(minimum.Key, out var earlier) || minimum.Value > earlier
            where isRaised && !Reasons.ContainsKey($"{minimum.Key} {minimum.Value}")
            select $"{minimum.Key} {minimum.Value} is more than {release} required. "
                + $"Update the group 'Newest' instead, or add the reason to {nameof(Reasons)}.");
    }

    /// <summary>A version from anywhere else would reach the packages without the check above.</summary>
    [Fact]
    public void Libraries_take_their_versions_only_from_the_minimums()
    {
        var libraries = Repository.Projects()
            .Where(project => Path.GetRelativePath(Repository.Root, project).StartsWith("src", StringComparison.Ordinal)
                && Path.GetFileName(project) != "KvStore.Cli.csproj");
        var minimums = VersionsOf("Minimum");

        Assert.Empty(
            from library in libraries
            from reference in XDocument.Load(library).Descendants("PackageReference")
            let package = (string)reference.Attribute("Include")!
            where (string?)reference.Attribute("PrivateAssets") != "all"
            where !minimums.ContainsKey(package) || reference.Attribute("VersionOverride") is not null
            select $"{Path.GetFileName(library)} does not take {package} from the group 'Minimum'.");
    }

    [Fact]
    public void The_newest_versions_are_newer_than_the_minimums()
    {
        var minimums = VersionsOf("Minimum");

        Assert.Empty(
            from newest in VersionsOf("Newest")
            where minimums.TryGetValue(newest.Key, out var minimum) && newest.Value <= minimum
            select $"Remove {newest.Key} from the group 'Newest', or update it.");
    }

    [Theory]
    [InlineData("src/KvStore.Cli")]
    [InlineData("src/KvStore.Server.Bundle")]
    [InlineData("jepsen/KvStore.Jepsen")]
    public void A_program_restores_the_newest_versions(string folder)
    {
        var assets = JsonNode.Parse(string.Concat(Lines($"{folder}/obj/project.assets.json")))!;
        var restored = assets["libraries"]!.AsObject().Select(library => library.Key.Split('/'));
        var newest = VersionsOf("Newest");

        var updated = restored.Where(package => newest.ContainsKey(package[0])).ToList();

        Assert.NotEmpty(updated);
        Assert.All(updated, package => Assert.Equal(newest[package[0]], Version.Parse(package[1])));
    }

    /// <summary>The daily workflow reads this property to find out whether a release has outdated rules.</summary>
    [Fact]
    public void The_stated_time_zone_database_is_that_of_the_newest_NodaTime()
    {
        var properties = XDocument.Load(Path.Combine(Repository.Root, "Directory.Build.props"));

        var stated = properties.Descendants("TimeZoneDatabaseVersion").Single().Value;

        Assert.Equal(TzdbDateTimeZoneSource.Default.TzdbVersion, stated);
    }

    [Theory]
    [InlineData("Dockerfile", "publish src/KvStore.Server ")]
    [InlineData("tools/lib.sh", "-p:PublishSingleFile=true")]
    [InlineData("tools/lib.sh", "compile publish ")]
    public void The_server_is_published_as_a_program(string file, string command)
    {
        var line = Assert.Single(Lines(file), each => each.Contains(command, StringComparison.Ordinal));

        Assert.Contains("-p:AsProgram=true", line, StringComparison.Ordinal);
    }

    /// <summary>Returns the versions of the item group with that label in Directory.Packages.props.</summary>
    private static Dictionary<string, Version> VersionsOf(string label) =>
        XDocument.Load(Path.Combine(Repository.Root, "Directory.Packages.props")).Descendants("ItemGroup")
            .Single(group => (string?)group.Attribute("Label") == label).Elements("PackageVersion")
            .ToDictionary(
                item => (string)(item.Attribute("Include") ?? item.Attribute("Update"))!,
                item => Version.Parse((string)item.Attribute("Version")!));

    private static string[] Lines(string file) => File.ReadAllLines(Path.Combine(Repository.Root, file));
}
