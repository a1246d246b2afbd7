using KvStore.Server.Configuration;

namespace KvStore.Server.Tests.Configuration;

/// <summary>
/// The settings in the program's help and in the manual match the options type. KVSTORE_REWRITE=1 regenerates the
/// manual's table.
/// </summary>
public sealed class SettingsHelpTests
{
    private static readonly string Manual = Path.Combine(TestPaths.Root, "docs", "reference", "configuration.md");

    [Fact]
    public void The_manual_has_every_setting_with_its_default()
    {
        var text = File.ReadAllText(Manual);
        var begin = text.IndexOf("| setting |", StringComparison.Ordinal);
        var blankLine = text.IndexOf("\n\n", begin, StringComparison.Ordinal);
        var end = blankLine < 0 ? text.Length : blankLine + 1;
        var expected = SettingsHelp.Table();
        if (Environment.GetEnvironmentVariable("KVSTORE_REWRITE") == "1")
            File.WriteAllText(Manual, text[..begin] + expected + text[end..]);
        else Assert.Equal(expected, text[begin..end]);
    }

    [Fact]
    public void Every_property_that_can_be_set_is_a_setting()
    {
        var settable =
            typeof(KvStoreServerOptions).GetProperties()
                .Where(property => property.CanWrite && property.Name != nameof(KvStoreServerOptions.Founders))
                .Select(property => property.Name)
            .Concat(typeof(FounderOptions).GetProperties().Where(property => property.CanWrite).Select(
                property => $"Founders:N:{property.Name}"));
        Assert.Empty(
            settable.Except(
                SettingDefinition.OfNode.Concat(SettingDefinition.OfFounder("N")).Select(setting => setting.Key)));
    }

    [Theory]
    [InlineData("--help")]
    [InlineData("-h")]
    public async Task Help_shows_all_but_the_test_settings_and_ends_with_0(string option)
    {
        var (code, output, errors) = await ServerProgram.RunAsync(option);
        Assert.Equal(0, code);
        Assert.Empty(errors);
        foreach (var setting in SettingDefinition.OfNode.Where(setting => !setting.IsHidden))
            Assert.Contains(output, line => line.StartsWith($"  --{setting.Key} ", StringComparison.Ordinal));
        Assert.DoesNotContain(output, line => line.Contains("--Test", StringComparison.Ordinal));
        Assert.Contains("  --HeartbeatMilliseconds TIME   default: 100ms", output);
        Assert.Contains("  --ValueBytesMax SIZE   default: 1536KiB", output);
        Assert.All(output, line => Assert.True(line.Length <= 110, line));
    }

    [Fact]
    public async Task Version_is_one_line_and_ends_with_0()
    {
        var (code, output, errors) = await ServerProgram.RunAsync("--version");
        Assert.Equal(0, code);
        Assert.Matches(@"^KvStore\.Server [0-9]+\.[0-9]+\.[0-9]+$", Assert.Single(output));
        Assert.Empty(errors);
    }

    [Fact]
    public async Task A_wrong_setting_is_one_line_and_ends_with_2()
    {
        var (code, output, errors) = await ServerProgram.RunAsync("--HeartbeatMilliseconds", "soon");
        Assert.Equal(2, code);
        Assert.Empty(output);
        Assert.Equal(
            "command line: HeartbeatMilliseconds = 'soon': expected a whole number of milliseconds from 1 to 60000, or "
            + "one with a unit, such as 100ms or 2s", Assert.Single(errors));
    }
}
