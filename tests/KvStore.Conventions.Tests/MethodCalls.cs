using System.Reflection;
using System.Reflection.Emit;

namespace KvStore.Conventions.Tests;

/// <summary>Reads from a method's compiled code which methods and constructors it uses.</summary>
internal static class MethodCalls
{
    private const byte TwoBytePrefix = 0xFE;

    private static readonly Dictionary<short, OpCode> Instructions = typeof(OpCodes).GetFields()
        .Select(field => (OpCode)field.GetValue(null)!).ToDictionary(instruction => instruction.Value);

    public static IEnumerable<MethodBase> Of(MethodBase caller)
    {
        var code = caller.GetMethodBody()?.GetILAsByteArray() ?? [];
        var typeArguments = caller.DeclaringType!.GetGenericArguments();
        var methodArguments = caller.IsGenericMethod ? caller.GetGenericArguments() : null;

        for (var at = 0; at < code.Length;)
        {
            var value = code[at] == TwoBytePrefix ? TwoBytePrefix << 8 | code[at + 1] : code[at];
            var instruction = Instructions[(short)value];
            at += instruction.Size;

            if (instruction.OperandType == OperandType.InlineMethod)
            {
                var token = BitConverter.ToInt32(code, at);
                yield return caller.Module.ResolveMethod(token, typeArguments, methodArguments)!;
            }
            at += OperandBytes(instruction.OperandType, code, at);
        }
    }

    private static int OperandBytes(OperandType type, byte[] code, int at) => type switch
    {
        OperandType.InlineNone => 0,
        OperandType.ShortInlineBrTarget or OperandType.ShortInlineI or OperandType.ShortInlineVar => 1,
        OperandType.InlineVar => 2,
        OperandType.InlineI8 or OperandType.InlineR => 8,
        OperandType.InlineSwitch => 4 + 4 * BitConverter.ToInt32(code, at),
        _ => 4,
    };
}
