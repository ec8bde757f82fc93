namespace Microsoft.FailoverClusters.NativeHelp;

/// Holds a type under the name that it has in Microsoft's module.
public static class NativeGroupHelp
{
    /// The numbers are those of the input property "Virtual Machine" ([MS-CMRP] 3.1.4.2.131).
    public enum VmMigrationType { TurnOff, Quick, Shutdown, ShutdownForce, Live }
}
