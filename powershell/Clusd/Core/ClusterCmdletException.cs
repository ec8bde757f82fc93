namespace Microsoft.FailoverClusters.PowerShell;

/// A failure that the module expects, such as a refusal of the cluster. NativeErrorCode is 0 if the
/// cluster has sent no code.
public sealed class ClusterCmdletException : System.ComponentModel.Win32Exception
{
    internal ClusterCmdletException(string message, ErrorCategory category = ErrorCategory.InvalidArgument, int code = 0)
        : base(code, message) => Category = category;

    internal ErrorCategory Category { get; }

    /// The exit code and the standard output of the command of clusctl that has failed.
    internal int ExitCode { get; init; }
    internal string Output { get; init; } = "";

    /// Scripts for the module of 0.3.0 expect an InvalidOperationException if there is no code.
    internal ErrorRecord ToRecord(object? target) =>
        new(NativeErrorCode == 0 ? new InvalidOperationException(Message, this) : this, $"Clusd{Category}", Category, target);
}
