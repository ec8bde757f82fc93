namespace Microsoft.FailoverClusters.PowerShell;

/// What the cmdlets that start and stop the cluster service share.
internal static class Service
{
    public const string StartWaitHelp = "The longest time to wait, in seconds. 0 returns at once. The default is 120.";
    public const string NoPersistentState = "Set the cluster property IgnorePersistentStateOnStartup before the nodes stop.";

    /// Returns the object in a reply. The cluster may be unable to answer a query for it.
    public static ClusterObject Result<T>(Connection at, JsonElement reply)
    {
        var row = new Row(reply.Field("Row"));
        Connection later = reply.Text("Cluster") is { Length: > 0 } better ? new Connection(better, null) : at.Detach();
        return Kind.Of<T>().Create().Bind(later, row.Text("Name"), row);
    }
}

/// A cmdlet for nodes that may be stopped, so that it cannot ask their cluster for them.
public abstract class NodeServiceCommand : NodeCommand
{
    /// The nodes that are named or piped. An empty name is this machine.
    private protected List<(Connection At, string Name)> Targets()
    {
        List<ClusterObject> inputs = Inputs;
        if (inputs is [Cluster cluster]) return [.. (Name ?? [""]).Select(name => (At(cluster), name))];
        if (Name == null && inputs.All(one => one is ClusterNode)) return [.. inputs.Select(node => (At(node), node.Name))];
        throw new ClusterCmdletException("Either name the node with -Name, or pipe it.");
    }

    /// Runs a step for each target that is a node of its cluster, if Confirm allows it.
    private protected void EachConfirmed(string action, Action<Connection, string> step)
    {
        foreach (var (at, name) in Targets())
        {
            Attempt(name, () =>
            {
                string node = at.Request("find-node", new { Node = name }).Field("Row").Text("Name");
                if (Confirm(node, action)) step(at, node);
            });
        }
    }
}

[Cmdlet(VerbsLifecycle.Start, "ClusterNode", SupportsShouldProcess = true), OutputType(typeof(ClusterNode))]
[Help("Starts the cluster service on a node that a client has stopped.", "Start-ClusterNode NODE2",
    Description = "Waits until the node has joined. If too few other nodes are started for that, it warns and returns the node as Joining.")]
public sealed class StartClusterNodeCommand : NodeServiceCommand
{
    [Parameter(HelpMessage = Service.StartWaitHelp), ValidateRange(0, int.MaxValue)]
    public int Wait { get; set; }

    [Parameter(HelpMessage = "Lets a node that failed too often host groups again."), Alias("cq")]
    public SwitchParameter ClearQuarantine { get; set; }

    [Parameter(HelpMessage = "Lets the node only join a running cluster."), Alias("pq")]
    public SwitchParameter PreventQuorum { get; set; }

    [Parameter, Alias("fq", "FixQuorum")]
    [Unsupported("It could run groups twice, because it does not confirm that the other nodes are off. Follow docs/guides/quorum-lost.md.")]
    public SwitchParameter ForceQuorum { get; set; }

    [Parameter, Alias("ips"), Unsupported(Service.NoPersistentState)]
    public SwitchParameter IgnorePersistentState { get; set; }

    /// Starts all nodes before it waits for one, because they may need each other's votes.
    private protected override void Run()
    {
        List<(Connection, string)> started = [];
        bool several = Targets().Count > 1;
        EachConfirmed("Start the node", (at, node) =>
        {
            if (several) Start(at, node, 0);
            started.Add((at, node));
        });
        foreach (var (at, node) in started) Attempt(node, () => WriteObject(Start(at, node, Given(nameof(Wait)) ? Wait : null)));
    }

    ClusterObject Start(Connection at, string node, int? seconds) => Service.Result<ClusterNode>(at, at.Request("start-node", new
    {
        Node = node, Seconds = seconds, ClearQuarantine = ClearQuarantine.IsPresent, PreventQuorum = PreventQuorum.IsPresent,
    }));
}

[Cmdlet(VerbsLifecycle.Stop, "ClusterNode", SupportsShouldProcess = true), OutputType(typeof(ClusterNode))]
[Help("Stops the cluster service on a node, unless the cluster would lose quorum. Its groups move away.", "Stop-ClusterNode NODE2")]
public sealed class StopClusterNodeCommand : NodeServiceCommand
{
    [Parameter(HelpMessage = WaitHelp), ValidateRange(0, int.MaxValue)]
    public int Wait { get; set; }

    private protected override void Run() => EachConfirmed("Stop the node", (at, node) =>
    {
        JsonElement reply = at.Request("stop-node", new { Node = node, Seconds = Given(nameof(Wait)) ? Wait : (int?)null });
        WriteObject(Service.Result<ClusterNode>(at, reply));
    });
}

[Cmdlet(VerbsCommon.Clear, "ClusterNode", SupportsShouldProcess = true)]
[Help("Makes sure that an evicted node has set its database aside, so that it can join a cluster.", "Clear-ClusterNode node4 -Force",
    Description = "It refuses a node that is still a member. If clusd does not answer on the machine, it uses ssh as Add-ClusterNode does.")]
public sealed class ClearClusterNodeCommand : NodeServiceCommand
{
    [Parameter(HelpMessage = ForceHelp)]
    public SwitchParameter Force { get; set; }

    [Parameter(HelpMessage = "Has no effect: the cmdlet waits until the node has stopped.")]
    public int Wait { get; set; }

    [Parameter(HelpMessage = "Has no effect: there is no storage pool to take the node's disks from.")]
    public SwitchParameter CleanupDisks { get; set; }

    private protected override void Run()
    {
        foreach (var (at, name) in Targets())
        {
            string machine = name == "" ? Environment.MachineName : name;
            Attempt(machine, () => Apply(machine, "Clear the node", Change.Request(at, "clear-node", new { Node = name }), ask: !Force));
        }
    }
}

[Cmdlet(VerbsLifecycle.Start, "Cluster", SupportsShouldProcess = true), OutputType(typeof(Cluster))]
[Help("Starts all nodes that a client has stopped. A node that does not answer is a warning.", "Start-Cluster -Name NODE2")]
public sealed class StartClusterCommand : ClusterCommand
{
    [Parameter(Position = 0, HelpMessage = ClusterHelp), Alias("Cluster"), ValidateNotNullOrEmpty]
    public string? Name { get; set; }

    [Parameter(HelpMessage = Service.StartWaitHelp), ValidateRange(0, int.MaxValue)]
    public int Wait { get; set; }

    [Parameter, Alias("ips"), Unsupported(Service.NoPersistentState)]
    public SwitchParameter IgnorePersistentState { get; set; }

    private protected override void Run()
    {
        if (!Confirm(Name ?? "the default cluster", "Start the cluster")) return;
        int? seconds = Given(nameof(Wait)) ? Wait : null;
        JsonElement reply = Connect(Name).Request("start-cluster", new { Seconds = seconds });
        if (seconds != 0) WriteObject(Service.Result<Cluster>(Connect(Name), reply));
    }
}

[Cmdlet(VerbsLifecycle.Stop, "Cluster", SupportsShouldProcess = true)]
[Help("Takes all groups offline, and stops the cluster service on all nodes.", "Stop-Cluster -Force")]
public sealed class StopClusterCommand : ObjectCommand
{
    [Parameter(Position = 0, HelpMessage = ClusterHelp), Alias("Name"), ValidateNotNullOrEmpty]
    public override string? Cluster { get; set; }

    [Parameter(HelpMessage = ForceHelp)]
    public SwitchParameter Force { get; set; }

    [Parameter(HelpMessage = WaitHelp), ValidateRange(0, int.MaxValue)]
    public int Wait { get; set; }

    private protected override void Run()
    {
        Connection at = Connection;
        if (!Confirm(at.GetCluster().Name, "Stop the cluster", new(at, ["cluster", "shutdown"]), ask: !Force)) return;
        at.Request("stop-cluster", new { Seconds = Given(nameof(Wait)) ? Wait : (int?)null });
    }
}

[Cmdlet(VerbsCommon.Remove, "Cluster", SupportsShouldProcess = true)]
[Help("Destroys a cluster that has no roles.", "Remove-Cluster -Force",
    Description = "All nodes must run. Each stops and renames its database, so that New-Cluster can use the machine again. " +
        "Your saved logins of the cluster are removed.")]
public sealed class RemoveClusterCommand : ObjectCommand
{
    [Parameter(Position = 0, HelpMessage = ClusterHelp), ValidateNotNullOrEmpty]
    public override string? Cluster { get; set; }

    [Parameter(HelpMessage = ForceHelp)]
    public SwitchParameter Force { get; set; }

    [Parameter(HelpMessage = "Only warns: clusd removes nothing from Active Directory.")]
    public SwitchParameter CleanupAD { get; set; }

    private protected override void Run()
    {
        Connection at = Connection;
        if (Apply(at.GetCluster().Name, "Destroy the cluster", Change.Request(at, "remove-cluster", new { }), ask: !Force) && CleanupAD)
        {
            WriteWarning("Nothing was removed from Active Directory. If the cluster has objects there, delete them.");
        }
    }
}
