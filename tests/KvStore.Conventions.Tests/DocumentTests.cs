using System.Text.RegularExpressions;

namespace KvStore.Conventions.Tests;

/// <summary>Every link and path in the manual and in comments must have an existing target.</summary>
public sealed partial class DocumentTests
{
    [Fact]
    public void Every_link_between_pages_resolves()
    {
        var dangling = from page in Repository.Files("*.md")
                       from Match link in Link().Matches(File.ReadAllText(page))
                       let target = link.Groups["path"].Value
                       where !target.Contains("://", StringComparison.Ordinal)
                       where !Path.Exists(Path.Combine(Path.GetDirectoryName(page)!, target))
                       select $"{Path.GetRelativePath(Repository.Root, page)}: {target}";
        Assert.Empty(dangling);
    }

    [Fact]
    public void Every_link_to_a_heading_resolves()
    {
        var dangling = from page in Repository.Files("*.md")
                       from Match link in HeadingLink().Matches(File.ReadAllText(page))
                       let target = Path.Combine(Path.GetDirectoryName(page)!, link.Groups["path"].Value)
                       where !Anchors(File.Exists(target) ? target : page).Contains(link.Groups["heading"].Value)
                       select $"{Path.GetRelativePath(Repository.Root, page)}: {link.Value}";
        Assert.Empty(dangling);
    }

    [Fact]
    public void Every_page_that_the_source_names_is_there()
    {
        var missing = from file in Repository.Files("*.cs").Concat(Repository.Files("*.csproj"))
                      from Match page in Page().Matches(File.ReadAllText(file))
                      where !Path.Exists(Path.Combine(Repository.Root, page.Value))
                      select $"{Path.GetRelativePath(Repository.Root, file)}: {page.Value}";
        Assert.Empty(missing);
    }

    [Fact]
    public void Every_file_that_a_page_names_is_there()
    {
        var missing = from page in Repository.Files("*.md")
                      from Match file in CodeSpan().Matches(File.ReadAllText(page))
                      let path = file.Groups["path"].Value
                      where !Path.Exists(Path.Combine(Repository.Root, path))
                      select $"{Path.GetRelativePath(Repository.Root, page)}: {path}";
        Assert.Empty(missing);
    }

    [Fact]
    public void Every_alert_names_its_heading_in_the_manual_and_every_such_heading_has_its_alert()
    {
        var alerts = File.ReadAllText(Path.Combine(Repository.Root, "config", "prometheus", "alerts.yml"));
        const string page = "docs/operating/monitoring.md";
        var headings = Heading().Matches(File.ReadAllText(Path.Combine(Repository.Root, page)))
            .Select(heading => heading.Groups["text"].Value)
            .Where(text => text.StartsWith("KvStore", StringComparison.Ordinal));
        var named = Alert().Matches(alerts).Select(alert => alert.Groups["name"].Value).ToList();
        Assert.NotEmpty(named);
        Assert.Equal(named.Order(), headings.Order());
        Assert.Equal(named.Select(name => $"{page}#{name.ToLowerInvariant()}"),
            Runbook().Matches(alerts).Select(runbook => runbook.Groups["link"].Value));
    }

    /// <summary>Returns the link anchors of a page's headings.</summary>
    private static IEnumerable<string> Anchors(string page) =>
        from Match heading in Heading().Matches(File.ReadAllText(page))
        select NoAnchor().Replace(heading.Groups["text"].Value.ToLowerInvariant(), "").Replace(' ', '-');

    [GeneratedRegex(@"\]\((?<path>[^)#\s]+)(#[^)]*)?\)")]
    private static partial Regex Link();

    [GeneratedRegex(@"\]\((?<path>[^)#\s:]*)#(?<heading>[^)]+)\)")]
    private static partial Regex HeadingLink();

    [GeneratedRegex("^#+ (?<text>.*)$", RegexOptions.Multiline)]
    private static partial Regex Heading();

    [GeneratedRegex("- alert: (?<name>.*)")]
    private static partial Regex Alert();

    [GeneratedRegex("runbook: (?<link>.*)")]
    private static partial Regex Runbook();

    [GeneratedRegex(@"[^\w\- ]")]
    private static partial Regex NoAnchor();

    [GeneratedRegex("`(?<path>(src|tests|tools)/[A-Za-z0-9_./-]+)[` ]")]
    private static partial Regex CodeSpan();

    [GeneratedRegex(@"\bdocs/[a-z0-9/-]+\.md\b")]
    private static partial Regex Page();
}
