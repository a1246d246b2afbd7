namespace KvStore.Bench.Suite;

/// <summary>A measurement that <c>--rows</c> can select.</summary>
internal abstract record Row(string Name, bool NeedsBaseline)
{
    public abstract Task<List<TargetResult>> MeasureAsync(object setup, Checkout? baseline);
}

/// <param name="Load">Runs the load and judges it. The baseline is null only if the row does not need it.</param>
internal sealed record Row<TSetup>(string Name, bool NeedsBaseline,
    Func<TSetup, Checkout?, Task<List<TargetResult>>> Load) : Row(Name, NeedsBaseline)
{
    public Row(string name, Func<TSetup, Checkout, Task<List<TargetResult>>> load)
        : this(name, NeedsBaseline: true, (setup, baseline) => load(setup, baseline!)) { }

    public Row(string name, Func<TSetup, Checkout, Task<TargetResult>> load)
        : this(name, NeedsBaseline: true, async (setup, baseline) => [await load(setup, baseline!)]) { }

    public Row(string name, Func<TSetup, Task<List<TargetResult>>> load)
        : this(name, NeedsBaseline: false, (setup, _) => load(setup)) { }

    public Row(string name, Func<TSetup, Task<TargetResult>> load)
        : this(name, NeedsBaseline: false, async (setup, _) => [await load(setup)]) { }

    public override Task<List<TargetResult>> MeasureAsync(object setup, Checkout? baseline) =>
        NeedsBaseline && baseline is null ? throw new BenchException("This row needs --against.")
            : Load((TSetup)setup, baseline);
}

/// <summary>Rows that share a setup, which is created only if one of them is selected.</summary>
/// <param name="CreateSetup">If the setup is an <see cref="IAsyncDisposable"/>, it is disposed after the rows.</param>
internal sealed record RowGroup(Func<Workspace, object> CreateSetup, Row[] Rows);
