using System.Text;
using KvStore.Linearizability.Lists;

namespace KvStore.Linearizability.Tests;

/// <summary>The checker's output in <c>jepsen/README.md</c> must match the real output.</summary>
public sealed class ReadmeTests
{
    private static readonly string Readme =
        File.ReadAllText(Path.Combine(AppContext.BaseDirectory, "jepsen-README.md")).ReplaceLineEndings("\n");

    [Fact]
    public void The_example_has_the_result_that_is_shown()
    {
        var history = History.Read(new MemoryStream(Encoding.UTF8.GetBytes(Block("jsonl"))), "README");

        var result = LinearizabilityChecker.Check(history);

        Assert.Equal(Block("text"), result.ToString().ReplaceLineEndings("\n") + "\n");
    }

    [Fact]
    public void The_list_append_example_has_the_result_that_is_shown()
    {
        const string section = "## The list-append checker";
        var history = History.Read(new MemoryStream(Encoding.UTF8.GetBytes(Block("jsonl", section))), "README");

        var result = ListAppendChecker.Check(history);

        Assert.Equal(Block("text", section), result.ToString().ReplaceLineEndings("\n") + "\n");
    }

    private static string Block(string language, string after = "Take this history")
    {
        var example = Readme.IndexOf(after, StringComparison.Ordinal);
        var start = Readme.IndexOf($"```{language}\n", example, StringComparison.Ordinal) + language.Length + 4;
        return Readme[start..Readme.IndexOf("```", start, StringComparison.Ordinal)];
    }
}
