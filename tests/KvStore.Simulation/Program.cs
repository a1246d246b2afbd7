using KvStore.Simulation.CommandLine;

if (args is not ["--batch"]) return SimulateCommand.Run(args, Console.Out, Console.Error);

// Starting the simulator takes longer than a short run, so a script passes all of its command lines to one process.
var exitCode = 0;
while (Console.ReadLine() is { } line)
{
    Console.WriteLine($"tools/simulate {line}");
    exitCode = Math.Max(exitCode, SimulateCommand.Run(line.Split(' '), Console.Out, Console.Error));
}
return exitCode;
