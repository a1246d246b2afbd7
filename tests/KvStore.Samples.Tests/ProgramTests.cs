using System.Diagnostics;
using System.Runtime.CompilerServices;

namespace KvStore.Samples.Tests;

public sealed class ProgramTests
{
    /// <summary>The shop is a web service that does not exit, so <see cref="ShopTests"/> checks its README.</summary>
    public static TheoryData<string> Names =>
        [.. new DirectoryInfo(SamplesFolder()).GetDirectories().Select(folder => folder.Name).Except(["Shop"])];

    [Theory]
    [MemberData(nameof(Names))]
    public async Task A_sample_prints_what_its_readme_shows(string name)
    {
        var readme = await File.ReadAllTextAsync(Path.Combine(SamplesFolder(), name, "README.md"));
        var program = Path.Combine(AppContext.BaseDirectory, name + ".dll");
        using var process = Process.Start(new ProcessStartInfo("dotnet", [program])
        {
            RedirectStandardOutput = true, RedirectStandardError = true,
        })!;
        var errors = process.StandardError.ReadToEndAsync();
        var output = await process.StandardOutput.ReadToEndAsync();
        await process.WaitForExitAsync();
        Assert.True(process.ExitCode == 0, await errors);
        Assert.Equal(readme.Split("```")[1], "text\n" + output);
    }

    internal static string SamplesFolder([CallerFilePath] string source = "") =>
        Path.Combine(Path.GetDirectoryName(source)!, "../../samples");
}
