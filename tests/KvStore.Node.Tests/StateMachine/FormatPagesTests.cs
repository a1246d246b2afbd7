using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Protos.State;

namespace KvStore.Node.Tests.StateMachine;

/// <summary>
/// Checks that the documentation of the persisted formats lists every field, command and status with its number.
/// </summary>
public sealed partial class FormatPagesTests
{
    [Fact]
    public void State_has_every_field() =>
        Assert.Equal(
            GroupState.Descriptor.Fields.InFieldNumberOrder().Select(field => $"{field.FieldNumber} {field.Name}"),
            from row in FieldRow().Matches(Page("state"))
            from field in row.Groups["numbers"].Value.Split(", ").Zip(row.Groups["names"].Value.Split(", "))
            select $"{field.First} {field.Second.Trim('`')}");

    [Fact]
    public void Commands_has_every_command() =>
        Assert.Equal(
            new[] { Command.Descriptor, GroupCommand.Descriptor }
                .SelectMany(type => type.Oneofs[0].Fields.OrderBy(field => field.FieldNumber))
                .Select(field => $"{field.Name} {field.FieldNumber}"),
            CommandRow().Matches(Page("commands")).Select(row => $"{row.Groups["name"]} {row.Groups["number"]}"));

    [Fact]
    public void Commands_has_every_status() =>
        Assert.Equal(
            Enum.GetValues<CommandStatus>().Select(
                status => string.Create(CultureInfo.InvariantCulture, $"{status:D} {status}")),
            StatusRow().Matches(Page("commands")).Select(row => $"{row.Groups["number"]} {row.Groups["name"]}"));

    [GeneratedRegex(@"^\| (?<numbers>[\d, ]+) \| (?<names>`[a-z_]+`(, `[a-z_]+`)*) \|", RegexOptions.Multiline)]
    private static partial Regex FieldRow();

    [GeneratedRegex(@"^\| `(?<name>[a-z_]+)` \| (?<number>\d+) \|", RegexOptions.Multiline)]
    private static partial Regex CommandRow();

    [GeneratedRegex(@"^\| (?<number>\d+) \| `(?<name>[A-Z]\w+)` \|$", RegexOptions.Multiline)]
    private static partial Regex StatusRow();

    private static string Page(string name, [CallerFilePath] string source = "") =>
        File.ReadAllText(Path.Combine(Path.GetDirectoryName(source)!, $"../../../docs/internals/formats/{name}.md"));
}
