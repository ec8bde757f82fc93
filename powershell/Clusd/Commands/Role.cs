namespace Microsoft.FailoverClusters.PowerShell;

/// A cmdlet that creates a role and starts it.
public abstract class RoleCommand : ObjectCommand
{
    internal const string RoleHelp = "The role has a network name and addresses, and is brought online. If that fails, the role stays.";
    internal const string StorageHelp = "Disks of Available Storage that the role gets.";
    internal const string CheckpointHelp = "The absolute paths of files or directories that move with the role. See Add-ClusterCheckpoint.";

    [Parameter(Position = 0, HelpMessage = "The name of the group and its network name. The default is made from the cluster's name.")]
    [ValidateNotNullOrEmpty]
    public string? Name { get; set; }

    [Parameter(HelpMessage = "The addresses, each in a cluster network or as ADDRESS/PREFIX. The default is DHCP in each network for clients.")]
    [ValidateNotNullOrEmpty]
    public string[]? StaticAddress { get; set; }

    [Parameter(HelpMessage = "The networks, as names or ADDRESS/PREFIX, that get no address from DHCP."), ValidateNotNullOrEmpty]
    public string[]? IgnoreNetwork { get; set; }

    [Parameter(HelpMessage = StorageHelp), ValidateNotNullOrEmpty]
    public virtual string[]? Storage { get; set; }

    [Parameter(HelpMessage = WaitHelp), ValidateRange(0, int.MaxValue)]
    public int Wait { get; set; }

    private protected void AddRole(GroupType kind, string runs = "", string[]? checkpoints = null, string? networkName = null, string? dnsName = null)
    {
        Connection at = Connection;
        var spec = new { kind, Name, networkName, dnsName, runs, checkpoints, Addresses = StaticAddress, IgnoredNetworks = IgnoreNetwork, Disks = Storage };
        if (!Confirm(Name ?? at.GetCluster().Name, "Create and start the role", Change.Request(at, "add-role", spec))) return;
        foreach (string path in checkpoints ?? []) ClusterCheckpoint.WarnUnlessFile(at, path);
        string role = at.Request("add-role", spec).GetString()!;
        try
        {
            Await(Change.Request(at, "start", new { Class = "group", Name = role, Wait = Given(nameof(Wait)) ? Wait : (int?)null }));
        }
        catch (ClusterCmdletException e)
        {
            throw new ClusterCmdletException($"The role '{role}' was created, but is not online: {e.Message}", ErrorCategory.InvalidOperation);
        }
        WriteObject(at.Get<ClusterGroup>(role));
    }
}

[Cmdlet(VerbsCommon.Add, "ClusterGenericApplicationRole", SupportsShouldProcess = true), OutputType(typeof(ClusterGroup))]
[Help("Creates a role that runs a program.",
    "Add-ClusterGenericApplicationRole Shop -CommandLine /opt/shop/till -StaticAddress 192.0.2.80", Description = RoleHelp)]
public sealed class AddClusterGenericApplicationRoleCommand : RoleCommand
{
    [Parameter(Mandatory = true, HelpMessage = "The absolute path of the program on the nodes.")]
    public string CommandLine { get; set; } = "";

    [Parameter(HelpMessage = "The arguments of the program.")]
    public string? Parameters { get; set; }

    [Parameter(HelpMessage = CheckpointHelp), ValidateNotNullOrEmpty]
    public string[]? CheckpointKey { get; set; }

    private protected override void Run() => AddRole(GroupType.GenericApplication, $"{CommandLine} {Parameters}".TrimEnd(), CheckpointKey);
}

[Cmdlet(VerbsCommon.Add, "ClusterGenericServiceRole", SupportsShouldProcess = true), OutputType(typeof(ClusterGroup))]
[Help("Creates a role that runs a service.",
    "Add-ClusterGenericServiceRole Web -ServiceName nginx -StaticAddress 192.0.2.81", Description = RoleHelp)]
public sealed class AddClusterGenericServiceRoleCommand : RoleCommand
{
    [Parameter(Mandatory = true, HelpMessage = "The systemd unit or init script.")]
    public string ServiceName { get; set; } = "";

    [Parameter(HelpMessage = CheckpointHelp), ValidateNotNullOrEmpty]
    public string[]? CheckpointKey { get; set; }

    private protected override void Run() => AddRole(GroupType.GenericService, ServiceName, CheckpointKey);
}

[Cmdlet(VerbsCommon.Add, "ClusterGenericScriptRole", SupportsShouldProcess = true), OutputType(typeof(ClusterGroup))]
[Help("Creates a role that a script controls.",
    "Add-ClusterGenericScriptRole Queue -ScriptFilePath /opt/queue/control -StaticAddress 192.0.2.82", Description = RoleHelp)]
public sealed class AddClusterGenericScriptRoleCommand : RoleCommand
{
    [Parameter(Mandatory = true, HelpMessage = "The absolute path of an executable on the nodes.")]
    public string ScriptFilePath { get; set; } = "";

    private protected override void Run() => AddRole(GroupType.GenericScript, ScriptFilePath);
}

[Cmdlet(VerbsCommon.Add, "ClusterFileServerRole", SupportsShouldProcess = true), OutputType(typeof(ClusterGroup))]
[Help("Creates a role that runs Samba. It has no shares until you add File Share resources.",
    "Add-ClusterFileServerRole Files -Storage 'Cluster Disk 1' -StaticAddress 192.0.2.83", Description = RoleHelp)]
public sealed class AddClusterFileServerRoleCommand : RoleCommand
{
    [Parameter(Mandatory = true, HelpMessage = "Disks of Available Storage that the role gets, or a replicated disk, whose group it joins.")]
    public override string[]? Storage { get; set; }

    private protected override void Run() => AddRole(GroupType.FileServer);
}

[Cmdlet(VerbsCommon.Add, "ClusterServerRole", SupportsShouldProcess = true), OutputType(typeof(ClusterGroup))]
[Help("Creates a role to which you add the resources of an application.",
    "Add-ClusterServerRole Shop -StaticAddress 192.0.2.80", Description = RoleHelp)]
public sealed class AddClusterServerRoleCommand : RoleCommand
{
    [Parameter(HelpMessage = "The name of the Network Name resource. The default is that of the role."), ValidateNotNullOrEmpty]
    public string? NetworkNameName { get; set; }

    [Parameter(HelpMessage = "The name in DNS, without the domain. The default is that of the Network Name."), ValidateNotNullOrEmpty]
    public string? DnsName { get; set; }

    private protected override void Run() => AddRole(GroupType.Unknown, networkName: NetworkNameName, dnsName: DnsName);
}
