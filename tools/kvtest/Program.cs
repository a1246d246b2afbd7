using KvStore.TestRunner;

try
{
    var selection = Selection.Parse(args);
    var table = Part.ReadTable();
    var parts = selection.PartsOf(table);

    selection.SetEnvironment();
    using var launcher = new Launcher();
    var report = new Report(launcher.Cpu);
    await new Schedule(selection, parts, launcher, report).RunAsync();

    var budgets = new BudgetReport(launcher.Cpu, launcher.Speed, selection, table);
    budgets.Print(report.OutcomeOf(Part.PreviousBuild));
    return report.Finish();
}
catch (FormatException e)
{
    Console.Error.WriteLine(e.Message);
    return 2;
}
catch (OperationCanceledException)
{
    Console.Error.WriteLine("The test run was interrupted.");
    return 130;
}
