namespace Microsoft.FailoverClusters.PowerShell;

[Cmdlet(VerbsCommon.Get, "ClusterResource"), OutputType(typeof(ClusterResource))]
[Help("Gets resources: all, or those of a piped group, node or resource type.", "Get-ClusterGroup Shop | Get-ClusterResource")]
public sealed class GetClusterResourceCommand : GetCommand<ClusterResource>
{
    [Parameter(ValueFromPipelineByPropertyName = true), Unsupported(NoHyperV)]
    public Guid VMId { get; set; }

    private protected override IEnumerable<ClusterResource>? Related(Connection at, ClusterObject parent) => parent switch
    {
        ClusterGroup group => at.Members(group),
        ClusterNode => at.List<ClusterResource>().Where(resource => parent.Equals(resource.OwnerNode)),
        ClusterResourceType => at.List<ClusterResource>().Where(resource => parent.Equals(resource.Type)),
        _ => null,
    };
}

[Cmdlet(VerbsCommon.Add, "ClusterResource", SupportsShouldProcess = true), OutputType(typeof(ClusterResource))]
[Help("Creates a resource in a group. The resource is offline.", "Add-ClusterResource web -Group Shop -ResourceType 'Generic Application'")]
public sealed class AddClusterResourceCommand : ObjectCommand
{
    [Parameter(Mandatory = true, Position = 0, HelpMessage = "The name of the resource.")]
    public string Name { get; set; } = "";

    [Parameter(Position = 1, HelpMessage = "The name of the group, unless it is piped."), ValidateNotNullOrEmpty]
    public string? Group { get; set; }

    [Parameter(Mandatory = true, Position = 2, HelpMessage = "The name of the type."), Alias("ResType", "Type")]
    public string ResourceType { get; set; } = "";

    [Parameter(HelpMessage = "Sets the property SeparateMonitor.")]
    public SwitchParameter SeparateMonitor { get; set; }

    private protected override void Run() => Each<ClusterGroup>(Group, group =>
    {
        if (!Confirm(group.Name, $"Create the resource '{Name}'")) return;
        string[] settings = SeparateMonitor ? ["SeparateMonitor=1"] : [];
        At(group).Run(["resource", "create", $"--group={group}", $"--type={ResourceType}", "--", Name, .. settings]);
        WriteObject(At(group).Get<ClusterResource>(Name));
    }, nameof(Group));
}

[Cmdlet(VerbsCommon.Remove, "ClusterResource", SupportsShouldProcess = true)]
[Help("Stops and deletes a resource.", "Remove-ClusterResource web -Force",
    Description = "Its dependents lose that dependency. Those that have no alternative to it are stopped, and stay offline.")]
public sealed class RemoveClusterResourceCommand : RemoveCommand
{
    private protected override void Run() => Each<ClusterResource>(Name, resource =>
        Apply(resource.Name, "Delete the resource", Change.Request(At(resource), "remove", new { Class = "resource", resource.Name }), ask: !Force));
}

/// A cmdlet that runs "clusctl resource VERB" for each resource, and returns the resource.
public abstract class ResourceCommand : ObjectCommand
{
    internal const string NoVolumes = "There are no cluster shared volumes. Name a resource.";

    [Parameter(Position = 0, HelpMessage = "The name of the resource."), ValidateNotNullOrEmpty]
    public string? Name { get; set; }

    private protected void ChangeEach(string action, string[] verb, params string[] operands) => Each<ClusterResource>(Name, resource =>
    {
        if (Apply(resource.Name, action, new(At(resource), ["resource", .. verb, "--", resource.Name, .. operands]))) WriteUpdated(resource);
    });
}

[Cmdlet(VerbsCommon.Move, "ClusterResource", SupportsShouldProcess = true), OutputType(typeof(ClusterResource))]
[Help("Moves a resource to another group.", "Move-ClusterResource web -Group Shop")]
public sealed class MoveClusterResourceCommand : ResourceCommand
{
    [Parameter(Position = 1, HelpMessage = "The name of the new group."), ValidateNotNullOrEmpty]
    public string? Group { get; set; }

    private protected override void Run() => ChangeEach("Move the resource", ["regroup"], Required(Group, nameof(Group)));
}

[Cmdlet(VerbsLifecycle.Suspend, "ClusterResource", SupportsShouldProcess = true), OutputType(typeof(ClusterResource))]
[Help("Turns maintenance mode on, in which the cluster neither checks nor restarts the resource.", "Suspend-ClusterResource web")]
public sealed class SuspendClusterResourceCommand : ResourceCommand
{
    [Parameter(HelpMessage = "Has no effect: the cmdlet does not ask.")]
    public SwitchParameter Force { get; set; }

    [Parameter, Alias("FileSystemRedirectedAccess"), Unsupported(NoVolumes)]
    public SwitchParameter RedirectedAccess { get; set; }

    [Parameter, Unsupported(NoVolumes)]
    public string? VolumeName { get; set; }

    private protected override void Run() => ChangeEach("Turn maintenance mode on", ["maintenance"], "on");
}

[Cmdlet(VerbsLifecycle.Resume, "ClusterResource", SupportsShouldProcess = true), OutputType(typeof(ClusterResource))]
[Help("Turns maintenance mode off.", "Resume-ClusterResource web")]
public sealed class ResumeClusterResourceCommand : ResourceCommand
{
    [Parameter, Unsupported(NoVolumes)]
    public string? VolumeName { get; set; }

    private protected override void Run() => ChangeEach("Turn maintenance mode off", ["maintenance"], "off");
}

[Cmdlet(VerbsDiagnostic.Test, "ClusterResourceFailure", SupportsShouldProcess = true), OutputType(typeof(ClusterResource))]
[Help("Makes a resource fail, to test its recovery.", "Test-ClusterResourceFailure web")]
public sealed class TestClusterResourceFailureCommand : ResourceCommand
{
    private protected override void Run() => ChangeEach("Make the resource fail", ["fail", "--yes"]);
}
