using System.Text.RegularExpressions;

namespace KvStore.Integrations.Tests;

/// <summary>
/// Checks that the C# blocks of each page under docs/integrations match the page's class in the Snippets folder. The
/// other tests configure their applications with those classes, so they run the code that the manual shows.
/// </summary>
public sealed partial class ManualTests
{
    /// <summary>
    /// The using directives that a page need not show: the implicit imports of the web and Aspire project templates,
    /// and the namespace of the test fakes.
    /// </summary>
    private static readonly string[] ImplicitDirectives =
    [
        "using Aspire.Hosting;", "using KvStore.Integrations.Tests.Support;", "using Microsoft.AspNetCore.Builder;",
        "using Microsoft.AspNetCore.Http;", "using Microsoft.Extensions.DependencyInjection;",
        "using Microsoft.Extensions.Hosting;",
    ];

    public static TheoryData<string> Pages =>
        [.. typeof(ManualTests).Assembly.GetManifestResourceNames().Where(name => Path.GetExtension(name) == ".md")];

    [Theory]
    [MemberData(nameof(Pages))]
    public void A_page_starts_with_at_most_five_lines_and_all_its_code_is_tested(string page)
    {
        var name = string.Concat(Path.GetFileNameWithoutExtension(page).Split('-')
            .Select(word => char.ToUpperInvariant(word[0]) + word[1..]));
        var source = Lines(Read($"{name}Snippets.cs"));
        var blocks = CodeBlock().Matches(Read(page)).Select(block => block.Groups["code"].Value).ToList();
        Assert.InRange(blocks[0].Count(character => character == '\n'), 1, 5);
        Assert.Equal(source.TakeWhile(IsDirective).Except(ImplicitDirectives).ToHashSet(),
            blocks.SelectMany(block => Lines(block).TakeWhile(IsDirective)).ToHashSet());
        foreach (var block in blocks.Select(Lines))
            Assert.Contains(string.Join('\n', block.SkipWhile(IsDirective)), string.Join('\n', source));
    }

    private static bool IsDirective(string line) => line.StartsWith("using ", StringComparison.Ordinal);

    private static string[] Lines(string text) =>
        text.Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);

    private static string Read(string resource)
    {
        using var reader = new StreamReader(typeof(ManualTests).Assembly.GetManifestResourceStream(resource)!);
        return reader.ReadToEnd();
    }

    [GeneratedRegex("```csharp\n(?<code>.*?)```", RegexOptions.Singleline)]
    private static partial Regex CodeBlock();
}
