namespace Microsoft.FailoverClusters.PowerShell;

// clusd has no cluster shared volumes. Their types exist for scripts that name them, but no cmdlet
// returns one.

public abstract class ClusterSharedVolume
{
    public abstract string Id { get; }
    public abstract string Name { get; }
    public abstract ClusterNode OwnerNode { get; }
    public abstract ICollection<ClusterSharedVolumeInfo> SharedVolumeInfo { get; }
    public abstract ClusterResourceState State { get; }
}

public abstract class ClusterSharedVolumeInfo;

public abstract class ClusterSharedVolumeStateInfo
{
    public abstract ClusterSharedVolumeBlockRedirectedIOReason BlockRedirectedIOReason { get; }
    public abstract ClusterSharedVolumeFileSystemRedirectedIOReasons FileSystemRedirectedIOReason { get; }
    public abstract string Name { get; }
    public abstract string Node { get; }
    public abstract ClusterSharedVolumeState StateInfo { get; }
    public abstract string VolumeFriendlyName { get; }
    public abstract string VolumeName { get; }
}

public abstract class SharedVolumeCommand : ObjectCommand
{
    internal const string ReturnsNothing = "Returns nothing, because clusd has no cluster shared volumes.";
    internal const string Fails = "Fails, because clusd has no cluster shared volumes.";
    internal const string NoEffect = "Has no effect: there are no cluster shared volumes.";

    [Parameter(HelpMessage = ClusterHelp)]
    public override string? Cluster { get; set; }

    private protected static string Explain(string alternative) =>
        $"clusd has no cluster shared volumes. A Physical Disk is mounted on one node at a time: {alternative}.";
}

/// Lets scripts run that go through all storage.
public abstract class ListSharedVolumesCommand : SharedVolumeCommand
{
    [Parameter(Position = 0, HelpMessage = "A name without wildcards is an error."), SupportsWildcards]
    public string[]? Name { get; set; }

    private protected override void Run()
    {
        foreach (ClusterObject input in Inputs) At(input).GetCluster(); // one that does not answer is an error
        if (Name != null && Name.Any(name => !string.IsNullOrEmpty(name) && !WildcardPattern.ContainsWildcardCharacters(name)))
        {
            throw new ClusterCmdletException(Explain("use Get-ClusterResource"), ErrorCategory.ObjectNotFound);
        }
    }
}

[Cmdlet(VerbsCommon.Get, "ClusterSharedVolume"), OutputType(typeof(ClusterSharedVolume))]
[Help(ReturnsNothing, "@(Get-ClusterSharedVolume).Count")]
public sealed class GetClusterSharedVolumeCommand : ListSharedVolumesCommand;

[Cmdlet(VerbsCommon.Get, "ClusterSharedVolumeState"), OutputType(typeof(ClusterSharedVolumeStateInfo))]
[Help(ReturnsNothing, "@(Get-ClusterSharedVolumeState).Count")]
public sealed class GetClusterSharedVolumeStateCommand : ListSharedVolumesCommand
{
    [Parameter(HelpMessage = NoEffect)]
    public string[]? Node { get; set; }
}

[Cmdlet(VerbsCommon.Add, "ClusterSharedVolume", SupportsShouldProcess = true), OutputType(typeof(ClusterSharedVolume))]
[Help(Fails, "Move-ClusterResource 'Cluster Disk 1' -Group Shop", Description = "Put the disk into the group that uses it, as the example does.")]
public sealed class AddClusterSharedVolumeCommand : SharedVolumeCommand
{
    [Parameter(Position = 0, HelpMessage = NoEffect)]
    public string[]? Name { get; set; }

    private protected override void Run() => Refuse(Explain("put it into a group with Move-ClusterResource"));
}

[Cmdlet(VerbsCommon.Move, "ClusterSharedVolume", SupportsShouldProcess = true), OutputType(typeof(ClusterSharedVolume))]
[Help(Fails, "Move-ClusterGroup Shop -Node NODE2", Description = "Move the group that has the disk, as the example does.")]
public sealed class MoveClusterSharedVolumeCommand : SharedVolumeCommand
{
    [Parameter(Position = 0, HelpMessage = NoEffect)]
    public string? Name { get; set; }

    [Parameter(Position = 1, HelpMessage = NoEffect)]
    public string? Node { get; set; }

    [Parameter(HelpMessage = NoEffect)]
    public string? Reason { get; set; }

    [Parameter(HelpMessage = NoEffect)]
    public int Wait { get; set; }

    private protected override void Run() => Refuse(Explain("move its group with Move-ClusterGroup"));
}

[Cmdlet(VerbsCommon.Remove, "ClusterSharedVolume", SupportsShouldProcess = true), OutputType(typeof(ClusterResource))]
[Help(Fails, "Remove-ClusterResource 'Cluster Disk 1'", Description = "Remove the resource of the disk, as the example does.")]
public sealed class RemoveClusterSharedVolumeCommand : SharedVolumeCommand
{
    [Parameter(Position = 0, HelpMessage = NoEffect)]
    public string[]? Name { get; set; }

    private protected override void Run() => Refuse(Explain("use Remove-ClusterResource"));
}
