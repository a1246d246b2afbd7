namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>Marks a test that <see cref="ScenarioTests"/> runs, once for each attribute, with its arguments.</summary>
[AttributeUsage(AttributeTargets.Method, AllowMultiple = true)]
internal sealed class ScenarioAttribute(params object[] arguments) : Attribute
{
    public object[] Arguments => arguments;

    /// <summary>Whether the scenario belongs to the category Long, which CI leaves out.</summary>
    public bool IsLong { get; set; }
}
