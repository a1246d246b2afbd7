using System.Reflection;
using System.Runtime.CompilerServices;

namespace KvStore.Samples.Tests;

/// <summary>
/// Runs the sample programs in the test process, because a new process would have to JIT-compile the whole server
/// again. The samples share the process's console, so no other test may run in parallel.
/// </summary>
[CollectionDefinition(nameof(ProgramTests), DisableParallelization = true), Collection(nameof(ProgramTests))]
public sealed class ProgramTests
{
    /// <summary>
    /// The names of all samples except Shop, which is a web service and never exits. <see cref="ShopTests"/> checks the
    /// README of Shop instead.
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
