namespace Microsoft.FailoverClusters.PowerShell;

[Cmdlet(VerbsCommon.Get, "ClusterNode"), OutputType(typeof(ClusterNode))]
[Help("Gets nodes: all, or the owner of a piped group or resource.", "Get-ClusterNode | Where-Object State -ne Up")]
public sealed class GetClusterNodeCommand : GetCommand<ClusterNode>
{
    private protected override IEnumerable<ClusterNode>? Related(Connection at, ClusterObject parent) => parent switch
    {
        ClusterGroup group => at.List<ClusterNode>().Where(node => node.Equals(group.OwnerNode)),
        ClusterResource resource => at.List<ClusterNode>().Where(node => node.Equals(resource.OwnerNode)),
        _ => null,
    };
}

/// A cmdlet that changes nodes.
public abstract class NodeCommand : ObjectCommand
{
    [Parameter(Position = 0, HelpMessage = "The names of the nodes. The default is this machine."), ValidateNotNullOrEmpty]
    public string[]? Name { get; set; }
}

[Cmdlet(VerbsLifecycle.Suspend, "ClusterNode", SupportsShouldProcess = true), OutputType(typeof(ClusterNode))]
[Help("Pauses a node, so that it takes over no groups.", "Suspend-ClusterNode NODE2 -Drain -Wait")]
public sealed class SuspendClusterNodeCommand : NodeCommand
{
    [Parameter(Position = 1, HelpMessage = "With -Drain, the node that gets the groups."), ValidateNotNullOrEmpty]
    public string? TargetNode { get; set; }

    [Parameter(HelpMessage = "Also moves the groups of the node away. A group stays if no other node can run it or its migration fails, and the drain then fails.")]
    public SwitchParameter Drain { get; set; }

    [Parameter(HelpMessage = "Drains the node, and stops the groups that no other node can run.")]
    public SwitchParameter ForceDrain { get; set; }

    [Parameter(HelpMessage = "With -Drain, waits until the groups have left the node and are no longer pending.")]
    public SwitchParameter Wait { get; set; }

    [Parameter(HelpMessage = "Has no effect: a drain that has failed is reported, and can be run again.")]
    public SwitchParameter RetryDrainOnFailure { get; set; }

    [Parameter(HelpMessage = "Has no effect: a paused node gets no groups, and a resumed node does.")]
    public SwitchParameter AvoidPlacement { get; set; }

    [Parameter(HelpMessage = ReasonHelp)]
    public string? Reason { get; set; }

    private protected override void Run()
    {
        bool drains = Drain || ForceDrain;
        if (TargetNode != null && !drains) throw new ClusterCmdletException("-TargetNode needs -Drain.");
        if (RetryDrainOnFailure) WriteWarning("-RetryDrainOnFailure has no effect. If the drain fails, run it again.");
        if (AvoidPlacement) WriteWarning("-AvoidPlacement has no effect. The node gets groups again once it is resumed.");
        EachNode(Name, node =>
        {
            var drain = new { Class = "node", node.Name, Node = TargetNode, Force = ForceDrain.IsPresent, Wait = Wait ? (int?)null : 0 };
            Change change = drains ? Change.Request(At(node), "drain", drain) : new(At(node), ["node", "pause", "--", node.Name]);
            if (Apply(node.Name, drains ? "Drain the node" : "Pause the node", change)) WriteUpdated(node);
        });
    }
}

[Cmdlet(VerbsLifecycle.Resume, "ClusterNode", SupportsShouldProcess = true), OutputType(typeof(ClusterNode))]
[Help("Resumes a paused node. A node that is up stays so.", "Resume-ClusterNode NODE2 -Failback Immediate")]
public sealed class ResumeClusterNodeCommand : NodeCommand
{
    const string AllKinds = "-Failback applies to all kinds of groups. Move single ones with Move-ClusterGroup.";

    [Parameter(Position = 1, HelpMessage = "Which drained groups move back: none, which is the default, all, or those whose policy allows it.")]
    public ResumeClusterNodeFailbackType Failback { get; set; }

    [Parameter, Unsupported(AllKinds)]
    public SwitchParameter FailbackStorage { get; set; }

    [Parameter, Unsupported(AllKinds)]
    public SwitchParameter FailbackVMs { get; set; }

    [Parameter, Unsupported(AllKinds)]
    public SwitchParameter FailbackPinnedVMsOnly { get; set; }

    [Parameter(HelpMessage = ReasonHelp)]
    public string? Reason { get; set; }

    private protected override void Run() => EachNode(Name, node =>
    {
        if (Apply(node.Name, "Resume the node", Change.Request(At(node), "resume", new { Class = "node", node.Name, Failback }))) WriteUpdated(node);
    });
}

[Cmdlet(VerbsCommon.Remove, "ClusterNode", SupportsShouldProcess = true)]
[Help("Evicts a node from the cluster.", "Remove-ClusterNode NODE3 -Force")]
public sealed class RemoveClusterNodeCommand : RemoveCommand
{
    [Parameter(HelpMessage = "Has no effect: the cmdlet waits until the groups have left the node.")]
    public int Wait { get; set; }

    [Parameter(HelpMessage = "Has no effect: there is no storage pool to take the node's disks from.")]
    public SwitchParameter CleanupDisks { get; set; }

    [Parameter(HelpMessage = "Evicts the node even if it has the only current copy of a clone's data.")]
    public SwitchParameter IgnoreStorageConnectivityLoss { get; set; }

    private protected override void Run() => Each<ClusterNode>(Name, node =>
        Apply(node.Name, "Evict the node", new(At(node), ["node", "evict", "--yes", $"--force={IgnoreStorageConnectivityLoss}", "--", node.Name]), ask: !Force));
}
