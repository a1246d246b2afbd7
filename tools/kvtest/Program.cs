using KvStore.TestRunner;

try
{
    if (Selection.Parse(args) is not { } selection)
        return Refuse($"Invalid arguments: {string.Join(' ', args)}. Run tools/test --help for the usage.");
    var table = Part.ReadTable();
    var parts = table.Where(selection.Requires).ToLookup(part => part.Kind);
    if (parts.Count == 0) return Refuse($"No row of {Part.Table} matches: {string.Join(' ', args)}");

    selection.SetEnvironment();
    using var launcher = new Launcher();
    var (report, turns) = (new Report(launcher.Cpu), new Turns(selection, table, launcher.Cpu));
    await new Schedule(selection, parts, turns, launcher, report).RunAsync();
    report.PrintCpuTimes(table);
    return report.Finish(turns.Remaining);
}
catch (FormatException e)
{
    return Refuse(e.Message);
}
catch (OperationCanceledException)
{
    Console.Error.WriteLine("The test run was interrupted.");
    return 130;
}

static int Refuse(string reason)
{
    Console.Error.WriteLine(reason);
    return 2;
}
