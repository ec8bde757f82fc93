namespace Microsoft.FailoverClusters.PowerShell;

/// A cmdlet that starts, stops or moves groups or resources, and waits for the outcome.
public abstract class OperationCommand<T> : ObjectCommand where T : ClusterObject
{
    [Parameter(Position = 0, HelpMessage = "The name of the object."), ValidateNotNullOrEmpty]
    public string? Name { get; set; }

    [Parameter(HelpMessage = WaitHelp), ValidateRange(0, int.MaxValue)]
    public int Wait { get; set; }

    [Parameter(HelpMessage = LockedHelp)]
    public SwitchParameter IgnoreLocked { get; set; }

    [Parameter(HelpMessage = ReasonHelp)]
    public string? Reason { get; set; }

    private protected void Operate(string verb, string? node = null, bool bestNode = false, bool ignoreAffinity = false) => Each<T>(Name, target =>
    {
        var change = Change.Request(At(target), verb.ToLowerInvariant(), new
        {
            Class = target.Kind.Noun, target.Name, Wait = Given(nameof(Wait)) ? Wait : (int?)null,
            IgnoreLocked = IgnoreLocked.IsPresent, Node = node, BestNode = bestNode, IgnoreAffinity = ignoreAffinity,
        });
        if (!Confirm(target.Name, $"{verb} the {target.Kind.Noun}", change)) return;
        Await(change);
        WriteUpdated(target);
    });
}

public abstract class StartCommand<T> : OperationCommand<T> where T : ClusterObject
{
    [Parameter(HelpMessage = "Lets the cluster choose the node on which the group starts.")]
    public SwitchParameter ChooseBestNode { get; set; }

    [Parameter(HelpMessage = AffinityHelp)]
    public SwitchParameter IgnoreAffinityRule { get; set; }

    private protected override void Run() => Operate("Start", bestNode: ChooseBestNode, ignoreAffinity: IgnoreAffinityRule);
}

[Cmdlet(VerbsLifecycle.Start, "ClusterGroup", SupportsShouldProcess = true), OutputType(typeof(ClusterGroup))]
[Help("Brings a group online. It is an error if the group fails.", "Start-ClusterGroup Shop -Wait 60")]
public sealed class StartClusterGroupCommand : StartCommand<ClusterGroup>;

[Cmdlet(VerbsLifecycle.Start, "ClusterResource", SupportsShouldProcess = true), OutputType(typeof(ClusterResource))]
[Help("Brings a resource and its providers online. It is an error if the resource fails.", "Start-ClusterResource web -Wait 60")]
public sealed class StartClusterResourceCommand : StartCommand<ClusterResource>;

[Cmdlet(VerbsLifecycle.Stop, "ClusterGroup", SupportsShouldProcess = true), OutputType(typeof(ClusterGroup))]
[Help("Takes a group offline.", "Stop-ClusterGroup Shop", Description = "A virtual machine whose OfflineAction is 1 is saved.")]
public sealed class StopClusterGroupCommand : OperationCommand<ClusterGroup>
{
    private protected override void Run() => Operate("Stop");
}

[Cmdlet(VerbsLifecycle.Stop, "ClusterResource", SupportsShouldProcess = true), OutputType(typeof(ClusterResource))]
[Help("Takes a resource and its dependents offline.", "Stop-ClusterResource web")]
public sealed class StopClusterResourceCommand : OperationCommand<ClusterResource>
{
    private protected override void Run() => Operate("Stop");
}

[Cmdlet(VerbsCommon.Move, "ClusterGroup", SupportsShouldProcess = true), OutputType(typeof(ClusterGroup))]
[Help("Moves a group to another node.", "Move-ClusterGroup Shop NODE2",
    Description = "A virtual machine migrates in the best possible way, and reboots if there is none. Move-ClusterVirtualMachineRole chooses the way.")]
public sealed class MoveClusterGroupCommand : OperationCommand<ClusterGroup>
{
    [Parameter(Position = 1, HelpMessage = "The new owner. The default is the best other node."), ValidateNotNullOrEmpty]
    public string? Node { get; set; }

    [Parameter(HelpMessage = AffinityHelp)]
    public SwitchParameter IgnoreAffinityRule { get; set; }

    private protected override void Run() => Operate("Move", Node, ignoreAffinity: IgnoreAffinityRule);
}
