using System.Text.Json.Nodes;

namespace KvStore.TestRunner;

/// <summary>Limits the build to the projects that the selected tests need.</summary>
internal static class SolutionFilter
{
    private const string Solution = "KvStore.sln";

    /// <summary>Returns the path of a new filter, or that of the solution if a script is selected.</summary>
    public static string WriteFor(Part[] parts, string directory)
    {
        var tests = Array.FindAll(parts, part => part.Kind != PartKind.Build);
        if (tests.Any(test => test.Projects is null)) return Solution;

        var projects = tests.SelectMany(test => test.Projects!).Distinct()
            .Select(folder => JsonValue.Create($"{folder}/{Path.GetFileName(folder)}.csproj"));
        var solution = new JsonObject
        {
            ["path"] = Path.GetFullPath(Solution),
            ["projects"] = new JsonArray([.. projects]),
        };

        var path = Path.Combine(directory, "selected.slnf");
        File.WriteAllText(path, new JsonObject { ["solution"] = solution }.ToJsonString());
        return path;
    }
}
