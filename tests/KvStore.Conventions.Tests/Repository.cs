using System.Xml.Linq;

namespace KvStore.Conventions.Tests;

/// <summary>The checkout that the tests were built from.</summary>
internal static class Repository
{
    // The checks skip this folder, because its readers of stored data were written with earlier releases.
    private const string EarlierReleases = "/tests/releases/";

    private static readonly string[] Elsewhere = [EarlierReleases, "/bin/", "/obj/", "/artifacts/", "/.git/",
        "/node_modules/", "/results/"];

    public static string Root { get; } = FindRoot();

    public static IEnumerable<string> Projects() =>
        ((string[])["src", "tests", "jepsen", "tools", "samples"])
            .SelectMany(folder => Below(Path.Combine(Root, folder), "*.csproj"))
            .Where(project => !project.Contains(EarlierReleases, StringComparison.Ordinal))
            .Order(StringComparer.Ordinal);

    /// <summary>Hand-written C# under a folder, as (path relative to the root, lines).</summary>
    public static IEnumerable<(string Path, string[] Lines)> Sources(params string[] folders) =>
        from folder in folders
        from file in Below(System.IO.Path.Combine(Root, folder), "*.cs")
        where !file.Contains(EarlierReleases, StringComparison.Ordinal)
            && !file.Contains("/bin/", StringComparison.Ordinal) && !file.Contains("/obj/", StringComparison.Ordinal)
        orderby file
        select (System.IO.Path.GetRelativePath(Root, file).Replace('\\', '/'), File.ReadAllLines(file));

    /// <summary>
    /// Returns the repository's files that match the pattern, except for build output and installed packages.
    /// </summary>
    public static IEnumerable<string> Files(string pattern) =>
        Below(Root, pattern)
            .Where(file => !Elsewhere.Any(folder => file.Contains(folder, StringComparison.Ordinal)))
            .Order(StringComparer.Ordinal);

    public static IEnumerable<string> Items(string project, string kind) =>
        XDocument.Load(project).Descendants(kind).Select(item => item.Attribute("Include")?.Value ?? "").Where(
            include => include.Length > 0);

    /// <summary>Returns paths with forward slashes on every system.</summary>
    private static IEnumerable<string> Below(string folder, string pattern) =>
        Directory.EnumerateFiles(folder, pattern, SearchOption.AllDirectories).Select(file => file.Replace('\\', '/'));

    private static string FindRoot()
    {
        var directory = new DirectoryInfo(AppContext.BaseDirectory);
        while (directory is not null && !File.Exists(System.IO.Path.Combine(directory.FullName, "KvStore.sln")))
            directory = directory.Parent;
        return directory?.FullName
            ?? throw new InvalidOperationException("KvStore.sln was not found above the test's folder.");
    }
}
