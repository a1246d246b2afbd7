using KvStore.TestRunner;

if (Selection.Parse(args) is not { } selection)
{
    Console.Error.WriteLine($"Invalid arguments: {string.Join(' ', args)}. Run tools/test --help for the usage.");
    return 2;
}
var parts = Part.FindAll().Where(selection.Includes).ToLookup(part => part.Kind);
if (parts.Count == 0)
{
    Console.Error.WriteLine($"No test project or script matches: {string.Join(' ', args)}");
    return 2;
}

if (selection is { Mode: Mode.All, Words: [] })
    Console.WriteLine("These long parts run only with --full or by name: "
        + string.Join(' ', Part.FindAll().Where(part => part.IsLong).Select(part => part.Name)));

selection.SetEnvironment();
using var launcher = new Launcher();
var report = new Report();
try
{
    await new Schedule(selection, parts, launcher, report).RunAsync();
}
catch (OperationCanceledException)
{
    Console.Error.WriteLine("The test run was interrupted.");
    return 130;
}
Console.WriteLine(launcher.Cpu.Describe());
return report.Finish();
