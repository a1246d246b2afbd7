using KvStore.Planting;

namespace KvStore.Conventions.Tests;

/// <summary>Tests how a planted bug's edit changes a source file, and when the edit is refused.</summary>
public sealed class PlantedSourceTests
{
    private const string Source = """
        int Least(int a, int b)
        {
            if (a < b
                && a < 9) return a;
            return b;
        }
        """;

    [Fact]
    public void Text_is_found_in_any_layout_and_the_bug_stands_before_it()
    {
        var edited = Edit("@@ Least.txt", "+if (PLANTED) return b;", " if (a < b && a < 9) return", " a;");
        const string planted = "if (global::KvStore.Simulation.Planting.Plants.Has(0)) return b;";
        Assert.Equal(With("if (a", $"\n{planted}\nif (a"), edited);
    }

    [Fact]
    public void What_comes_last_in_an_edit_stands_behind_the_text() =>
        Assert.Equal(With("return b;", "return b;\n// the end\n"), Edit("@@ Least.txt", " return b;", "+// the end"));

    [Fact]
    public void Text_can_be_replaced() =>
        Assert.Equal(With("return b;", "\nreturn a;\n"), Edit("@@ Least.txt", "-return b;", "+return a;"));

    [Fact]
    public void Edits_of_one_place_stand_there_in_their_order()
    {
        var edited = Edit("@@ Least.txt", "+first();", " return b;", "", "@@ Least.txt", "+second();", " return b;");
        Assert.Equal(With("return b;", "\nfirst();\n\nsecond();\nreturn b;"), edited);
    }

    [Theory]
    [InlineData("some-bug: Least.txt does not have the text 'returnc;'", "@@ Least.txt", "+x", " return c;")]
    [InlineData("some-bug: Least.txt has the text 'return' 2 times", "@@ Least.txt", "+x", " return")]
    [InlineData("some-bug: an edit of Least.txt does not say where", "@@ Least.txt", "+x")]
    [InlineData("some-bug: no source is called Most.txt", "@@ Most.txt", "+x", " return b;")]
    [InlineData("some-bug: it takes what some-bug changes", "@@ Least.txt", "-return b;", "@@ Least.txt", "-b;")]
    [InlineData("bugs.diff, line 2: no bug, no file and no line of an edit: +x", "+x")]
    [InlineData("some-bug: two bugs have this name", "some-bug (1): again")]
    public void An_edit_that_does_not_apply_is_named(string expected, params string[] lines) =>
        Assert.Contains(expected, Assert.Throws<EditException>(() => Edit(lines)).Message.Split('\n'));

    [Fact]
    public void A_file_is_named_by_as_much_of_its_path_as_it_takes()
    {
        var catalogue = new BugCatalogue();
        catalogue.Add("bugs.diff", ["some-bug (1): returns the other", "@@ Least.txt", "+x", " return b;"]);
        var sources = new Dictionary<string, string> { ["src/a/Least.txt"] = Source, ["src/b/Least.txt"] = Source };
        var refused = Assert.Throws<EditException>(new PlantedSource(catalogue, sources).Edited);
        Assert.Equal("some-bug: Least.txt is the end of src/a/Least.txt and src/b/Least.txt", refused.Message);
    }

    private static string With(string text, string replacement) =>
        Source.Replace(text, replacement, StringComparison.Ordinal);

    private static string Edit(params string[] lines)
    {
        var catalogue = new BugCatalogue();
        catalogue.Add("bugs.diff", ["some-bug (1): returns the other", .. lines]);
        var sources = new Dictionary<string, string> { ["src/Least.txt"] = Source };
        return new PlantedSource(catalogue, sources).Edited()["src/Least.txt"];
    }
}
