using System.Reflection;
using System.Runtime.Loader;
using KvStore.Storage.Engine;

namespace KvStore.Storage.Tests.Interleaving;

/// <summary>
/// Loads a second copy of the project's assemblies, including these tests, whose storage engine has probes.
/// </summary>
internal sealed class WovenAssemblies : AssemblyLoadContext
{
    private static readonly Assembly Tests = new WovenAssemblies().LoadFromAssemblyName(
        typeof(WovenAssemblies).Assembly.GetName());

    /// <summary>Calls the copy of a static method with the copy of a static lambda.</summary>
    public static void Run(Action<Func<Race>> explore, Func<Race> arrange)
    {
        var (exploreCopy, arrangeCopy) = (CopyOf(explore), CopyOf(arrange));
        var argument = arrangeCopy.CreateDelegate(exploreCopy.GetParameters()[0].ParameterType,
            Activator.CreateInstance(arrangeCopy.DeclaringType!));
        exploreCopy.Invoke(null, BindingFlags.DoNotWrapExceptions, binder: null, [argument], culture: null);
    }

    protected override Assembly? Load(AssemblyName name)
    {
        if (!name.Name!.StartsWith("KvStore.", StringComparison.Ordinal)) return null;

        var original = Default.LoadFromAssemblyName(name);
        if (original != typeof(RangeStore).Assembly) return LoadFromAssemblyPath(original.Location);

        using var image = ProbeWeaver.Weave(original.Location);
        return LoadFromStream(image);
    }

    private static MethodInfo CopyOf(Delegate original) =>
        (MethodInfo)Tests.ManifestModule.ResolveMethod(original.Method.MetadataToken)!;
}
