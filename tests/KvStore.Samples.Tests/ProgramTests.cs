using System.Reflection;
using System.Runtime.CompilerServices;

namespace KvStore.Samples.Tests;

/// <summary>
/// The programs run in this process, because a new process would compile the whole server again. They share its
/// console, so no other test runs beside them.
/// </summary>
[CollectionDefinition(nameof(ProgramTests), DisableParallelization = true), Collection(nameof(ProgramTests))]
public sealed class ProgramTests
{
    /// <summary>
    /// The names of all samples except Shop. That web service does not exit, so <see cref="ShopTests"/> checks its
    /// README.
    /// </summary>
    public static TheoryData<string> Names =>
        [.. new DirectoryInfo(SamplesFolder()).GetDirectories().Select(folder => folder.Name).Except(["Shop"])];

    [Theory]
    [MemberData(nameof(Names))]
    public async Task A_sample_prints_what_its_readme_shows(string name)
    {
        var readme = await File.ReadAllTextAsync(Path.Combine(SamplesFolder(), name, "README.md"));
        var main = Assembly.Load(name).EntryPoint!.CreateDelegate<Action<string[]>>();
        var console = Console.Out;
        await using var output = new StringWriter();
        Console.SetOut(output);
        try
        {
            await Task.Run(() => main([]));
        }
        finally
        {
            Console.SetOut(console);
        }
        Assert.Equal(readme.Split("```")[1], "text\n" + output);
    }

    internal static string SamplesFolder([CallerFilePath] string source = "") =>
        Path.Combine(Path.GetDirectoryName(source)!, "../../samples");
}
