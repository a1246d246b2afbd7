using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using System.Xml.Linq;

namespace KvStore.Conventions.Tests;

/// <summary>Checks the deployment files for mistakes that would otherwise show only on a production machine.</summary>
public sealed class DeploymentTests
{
    [Fact]
    public void Native_programs_are_compiled_for_a_portable_CPU_baseline()
    {
        var baselines = Repository.Projects()
            .Concat(Directory.GetFiles(Repository.Root, "Directory.Build.*"))
            .Append(Path.Combine(Repository.Root, "src", "Directory.Build.props"))
            .SelectMany(file => XDocument.Load(file).Descendants("IlcInstructionSet"));
        Assert.Equal(["x86-64-v2"], baselines.Select(element => element.Value));
        Assert.All(Lines("Dockerfile").Concat(Lines("tools/lib.sh")),
            line => Assert.DoesNotContain("IlcInstructionSet=native", line, StringComparison.Ordinal));
    }

    [Fact]
    public void The_systemd_unit_waits_for_readiness_and_runs_as_a_user_that_can_own_a_private_key()
    {
        var unit = Lines("config/systemd/kvstore.service");
        Assert.Contains("Type=notify", unit);
        Assert.Contains("User=kvstore", unit);
        Assert.DoesNotContain(unit, line => line.StartsWith("DynamicUser=", StringComparison.Ordinal));
        Assert.Contains(Lines("config/systemd/kvstore.sysusers"),
            line => line.StartsWith("u kvstore ", StringComparison.Ordinal));
    }

    [Fact]
    public void The_credentials_of_a_key_command_are_not_in_the_data_directory()
    {
        Assert.Contains("Environment=HOME=/etc/kvstore", Lines("config/systemd/kvstore.service"));
        Assert.EndsWith(" /etc/kvstore", Lines("config/systemd/kvstore.sysusers")[^1], StringComparison.Ordinal);
    }

    [Fact]
    public void Only_one_compose_service_builds_the_image()
    {
        // The indentation shows where "build:" is: four spaces in a service, and two in the template that all nodes
        // share.
        var build = Assert.Single(Lines("config/compose/compose.yaml"),
            line => line.TrimStart().StartsWith("build:", StringComparison.Ordinal));
        Assert.StartsWith("    build:", build, StringComparison.Ordinal);
    }

    [Fact]
    public void The_image_does_not_allow_plain_text_by_itself() =>
        Assert.DoesNotContain(Lines("Dockerfile"),
            line => line is not ['#', ..] && line.Contains("Insecure", StringComparison.OrdinalIgnoreCase));

    [Theory]
    [InlineData("Dockerfile", @"(?<=Insecure=true.* -p )\S+")]
    [InlineData("docs/operating/containers.md", @"(?<=Insecure=true.* -p )\S+")]
    [InlineData("config/compose/compose.yaml", @"(?<=ports: .*"")[\d.:]+(?="")")]
    public void A_trial_publishes_its_ports_on_loopback(string file, string pattern)
    {
        var ports = Lines(file).SelectMany(line => Regex.Matches(line, pattern)).ToList();
        Assert.NotEmpty(ports);
        Assert.All(ports, port => Assert.StartsWith("127.0.0.1:", port.Value, StringComparison.Ordinal));
    }

    [Fact]
    public void The_Helm_chart_installs_this_release()
    {
        var version = XDocument.Load(Path.Combine(Repository.Root, "Directory.Build.props")).Descendants("Version");
        Assert.Contains($"appVersion: {version.Single().Value}", Lines("config/helm/kvstore/Chart.yaml"));
    }

    [Fact]
    public void The_Helm_chart_has_a_current_copy_of_the_alerts()
    {
        const string Original = "config/prometheus/alerts.yml", Copy = "config/helm/kvstore/alerts.yml";
        Assert.True(Lines(Original).SequenceEqual(Lines(Copy)), $"Run: cp {Original} {Copy}");
    }

    [Theory]
    [InlineData(".gitignore", "certs/")]
    [InlineData(".dockerignore", "**/certs")]
    public void Private_keys_reach_neither_a_commit_nor_an_image(string file, string pattern) =>
        Assert.Contains(pattern, Lines(file));

    [Theory]
    [InlineData("KvStore.Server.Bundle")]
    [InlineData("KvStore.Cli")]
    public void The_notices_list_every_package_of_a_program(string project)
    {
        var notices = File.ReadAllText(Path.Combine(Repository.Root, "THIRD-PARTY-NOTICES.md")).Split('`');
        var names = notices.Where((_, index) => index % 2 == 1).ToList();
        var assets = JsonNode.Parse(string.Concat(Lines($"src/{project}/obj/project.assets.json")))!;
        var packages = assets["targets"]!["net10.0"]!.AsObject()
            .Where(library => (string?)library.Value!["type"] == "package"
                && library.Value["runtime"]?.AsObject().Any(file => Path.GetExtension(file.Key) == ".dll") == true)
            .Select(library => library.Key).ToList();
        Assert.NotEmpty(packages);
        Assert.All(packages, id => Assert.Contains(names, name => id.StartsWith(name, StringComparison.Ordinal)));
        Assert.Contains(Lines("Dockerfile"), line => line.Contains("THIRD-PARTY-NOTICES.md", StringComparison.Ordinal));
    }

    private static string[] Lines(string file) => File.ReadAllLines(Path.Combine(Repository.Root, file));
}
