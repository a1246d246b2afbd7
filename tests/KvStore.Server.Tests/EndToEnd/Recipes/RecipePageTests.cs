namespace KvStore.Server.Tests.EndToEnd.Recipes;

/// <summary>
/// Checks that <c>RecipeSnippets</c> contains a copy of each code snippet in docs/guide/recipes.md, and that the
/// snippets behave as that page describes.
/// </summary>
[Collection(RecipeNode.Name)]
public sealed class RecipePageTests(SingleNode node)
{
    [Fact]
    public async Task The_snippets_of_the_documentation_do_what_they_say()
    {
        await using var client = await node.ConnectAsync();
        var said = new List<string>();
        await RecipeSnippets.LockAsync(client, said.Add);
        await RecipeSnippets.ElectionAsync(client, said.Add);
        await RecipeSnippets.RegistryAsync(client, said.Add);
        await RecipeSnippets.SemaphoreAsync(client, said.Add);
        await RecipeSnippets.QueueAsync(client, said.Add);
        await RecipeSnippets.UniqueIdsAsync(client, said.Add);
        await RecipeSnippets.RateLimiterAsync(client, said.Add);
        await RecipeSnippets.ConfigurationAsync(client, said.Add);
        Assert.Equal(
            [
                "held: True",
                "leader: node-1",
                "serving: http://10.0.0.7:8080",
                "held: 1 of 3",
                "done: to: ann, attempt 1, left 0",
                "greater: True",
                "granted, 1 left", "granted, 0 left", "refused until the window is over",
                "currency: EUR", "currency: CHF",
            ],
            said);
    }

    [Fact]
    public void Every_line_of_a_snippet_is_in_the_tested_copy()
    {
        var sample =
            File.ReadAllLines(
                Path.Combine(TestPaths.Root, "tests/KvStore.Server.Tests/EndToEnd/Recipes/RecipeSnippets.cs"))
                .Select(line => line.Trim().Replace("say(", "Console.WriteLine(", StringComparison.Ordinal))
                .ToHashSet();
        var blocks =
            File.ReadAllText(Path.Combine(TestPaths.Root, "docs", "guide", "recipes.md")).Split("```csharp\n").Skip(1)
                .Select(rest => rest[..rest.IndexOf("```", StringComparison.Ordinal)]).ToList();
        Assert.Equal(8, blocks.Count);
        Assert.All(blocks.SelectMany(block => block.Split('\n', StringSplitOptions.RemoveEmptyEntries)),
            line => Assert.Contains(line.Trim(), sample));
    }
}
