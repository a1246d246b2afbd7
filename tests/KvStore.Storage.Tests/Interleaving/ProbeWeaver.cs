using Mono.Cecil;
using Mono.Cecil.Cil;
using Mono.Cecil.Rocks;

namespace KvStore.Storage.Tests.Interleaving;

/// <summary>
/// Rewrites the compiled storage engine so that it calls <see cref="Probes"/> before each load and store. The product
/// therefore needs no hooks, and the tests cover a new store as soon as one of their writers executes it.
/// </summary>
internal sealed class ProbeWeaver(ModuleDefinition module)
{
    private static readonly string[] Namespaces =
    [
        "KvStore.Storage.Engine", "KvStore.Storage.Engine.Index", "KvStore.Storage.Engine.Index.Arena",
        "KvStore.Storage.Engine.Index.Paging",
    ];

    private readonly MethodReference _beforeLoad = Import(module, nameof(Probes.BeforeLoad));
    private readonly MethodReference _beforeStore = Import(module, nameof(Probes.BeforeStore));
    private readonly MethodReference _enterScope = Import(module, nameof(Probes.EnterScope));
    private readonly MethodReference _spinOnce = Import(module, nameof(Probes.SpinOnce));
    private readonly MethodReference _storeStruct = Import(module, nameof(Probes.StoreStruct));

    /// <summary>Returns the rewritten image of an assembly.</summary>
    public static MemoryStream Weave(string path)
    {
        using var resolver = new DefaultAssemblyResolver();
        resolver.AddSearchDirectory(Path.GetDirectoryName(path));
        using var module = ModuleDefinition.ReadModule(path, new ReaderParameters { AssemblyResolver = resolver });

        var weaver = new ProbeWeaver(module);
        foreach (var type in module.Types.Where(type => Namespaces.Contains(type.Namespace))) weaver.Weave(type);

        var image = new MemoryStream();
        module.Write(image);
        image.Position = 0;
        return image;
    }

    private static MethodReference Import(ModuleDefinition module, string probe) =>
        module.ImportReference(typeof(Probes).GetMethod(probe));

    private void Weave(TypeDefinition type)
    {
        foreach (var nested in type.NestedTypes) Weave(nested);

        // No other thread can see an object while its constructor runs.
        foreach (var method in type.Methods.Where(method => method is { HasBody: true, IsConstructor: false }))
        {
            // The inserted calls would put the targets of short branches out of reach.
            method.Body.SimplifyMacros();
            foreach (var instruction in method.Body.Instructions.ToArray()) Weave(method.Body, instruction);
        }
    }

    private void Weave(MethodBody body, Instruction instruction)
    {
        var hasPrefix = instruction.Previous?.OpCode.OpCodeType == OpCodeType.Prefix;
        if (!hasPrefix && ReplacementOf(instruction) is { } replacement)
            (instruction.OpCode, instruction.Operand) = (OpCodes.Call, replacement);
        else if (ProbeBefore(instruction) is { } probe)
            InsertCall(body, hasPrefix ? instruction.Previous! : instruction, probe);
    }

    /// <summary>Turns the instruction into the call and appends its copy, so that branches reach the call.</summary>
    private static void InsertCall(MethodBody body, Instruction before, MethodReference probe)
    {
        var copy = Instruction.Create(OpCodes.Nop);
        (copy.OpCode, copy.Operand) = (before.OpCode, before.Operand);
        (before.OpCode, before.Operand) = (OpCodes.Call, probe);
        body.GetILProcessor().InsertAfter(before, copy);
    }

    private MethodReference? ReplacementOf(Instruction instruction) => instruction.Operand switch
    {
        MethodReference { DeclaringType.Name: nameof(Lock), Name: nameof(Lock.EnterScope) } => _enterScope,
        MethodReference { DeclaringType.Name: nameof(SpinWait), Name: nameof(SpinWait.SpinOnce) } => _spinOnce,
        TypeDefinition stored when instruction.OpCode == OpCodes.Stobj =>
            new GenericInstanceMethod(_storeStruct) { GenericArguments = { stored } },
        _ => null,
    };

    private MethodReference? ProbeBefore(Instruction instruction) => instruction.Operand switch
    {
        FieldDefinition { IsInitOnly: true } => null,
        MethodReference method => (method.DeclaringType.Name, method.Name) switch
        {
            (nameof(Volatile), nameof(Volatile.Read)) => _beforeLoad,
            (nameof(Volatile), nameof(Volatile.Write)) or (nameof(Interlocked), _) => _beforeStore,
            (_, nameof(Span<>.CopyTo) or nameof(Span<>.Clear) or nameof(Span<>.Fill)) => _beforeStore,
            _ => null,
        },
        _ => instruction.OpCode.Name.Split('.')[0] switch
        {
            "ldfld" or "ldind" or "ldelem" or "ldobj" => _beforeLoad,
            "stfld" or "stsfld" or "stind" or "stelem" or "stobj" => _beforeStore,
            // This instruction mostly clears a local variable.
            "initobj" when instruction.Previous.OpCode != OpCodes.Ldloca => _beforeStore,
            _ => null,
        },
    };
}
