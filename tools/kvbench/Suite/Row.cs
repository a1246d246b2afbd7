namespace KvStore.Bench.Suite;

/// <summary>A measurement that <c>--rows</c> can select.</summary>
/// <param name="Baseline">The release with which the row compares by default, or null if it needs none.</param>
internal abstract record Row(string Name, string? Baseline)
{
    /// <summary>Returns the checkout with which the command line replaces the default baseline, or null.</summary>
    public Func<SuiteOptions, Checkout?> GivenBaseline { get; init; } = options => options.Against;

    public abstract Task<List<TargetResult>> MeasureAsync(object setup, Checkout? baseline);
}

/// <param name="Load">Runs the load and judges it. The baseline is null if it has not been built.</param>
internal sealed record Row<TSetup>(string Name, string? Baseline,
    Func<TSetup, Checkout?, Task<List<TargetResult>>> Load) : Row(Name, Baseline)
{
    public Row(string name, string baseline, Func<TSetup, Checkout?, Task<TargetResult>> load)
        : this(name, baseline, Load: async (setup, other) => [await load(setup, other)]) { }

    public Row(string name, Func<TSetup, Task<List<TargetResult>>> load)
        : this(name, null, Load: (setup, _) => load(setup)) { }

    public Row(string name, Func<TSetup, Task<TargetResult>> load)
        : this(name, null, Load: async (setup, _) => [await load(setup)]) { }

    public override Task<List<TargetResult>> MeasureAsync(object setup, Checkout? baseline) =>
        Load((TSetup)setup, baseline);
}

/// <summary>Rows that share a setup, which is created only if one of them is selected.</summary>
/// <param name="CreateSetup">If the setup is an <see cref="IAsyncDisposable"/>, it is disposed after the rows.</param>
internal sealed record RowGroup(Func<Workspace, object> CreateSetup, Row[] Rows);
