using System.Reflection;
using KvStore.Backup.Clusters;

namespace KvStore.Cli.Tests;

/// <summary>Forwards all calls, and runs an interruption before the first call of one method.</summary>
public class InterruptedCluster : DispatchProxy
{
    private (object Target, string Method, Func<Task> Interruption) _plan;
    private bool _isInterrupted;

    internal static IBackupCluster Of(IBackupCluster target, string method, Func<Task> interruption)
    {
        var cluster = Create<IBackupCluster, InterruptedCluster>();
        ((InterruptedCluster)cluster)._plan = (target, method, interruption);
        return cluster;
    }

    protected override object? Invoke(MethodInfo? targetMethod, object?[]? args)
    {
        if (targetMethod!.Name == _plan.Method && !_isInterrupted)
        {
            _isInterrupted = true;
            Task.Run(_plan.Interruption).GetAwaiter().GetResult();
        }

        return targetMethod.Invoke(_plan.Target, args);
    }
}
