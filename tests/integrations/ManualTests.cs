using System.Text.RegularExpressions;

namespace KvStore.Integrations.Tests;

public sealed partial class ManualTests
{
    public static TheoryData<string> Pages =>
        [.. typeof(ManualTests).Assembly.GetManifestResourceNames().Where(name => Path.GetExtension(name) == ".md")];

    [Theory]
    [MemberData(nameof(Pages))]
    public void A_page_starts_with_at_most_five_lines_and_all_its_code_is_tested(string page)
    {
        var source = Lines(Read("ManualSnippets.cs"));
        var blocks = CodeBlock().Matches(Read(page)).Select(block => block.Groups["code"].Value).ToList();
        Assert.InRange(blocks[0].Count(character => character == '\n'), 1, 5);
        foreach (var block in blocks.Select(Lines))
        {
            var directives = block.TakeWhile(line => line.StartsWith("using ", StringComparison.Ordinal)).ToList();
            Assert.Empty(directives.Except(source));
            Assert.Contains(string.Join('\n', block.Skip(directives.Count)), string.Join('\n', source));
        }
    }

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
