namespace Microsoft.FailoverClusters.PowerShell;

/// What the cmdlets that set machines up over ssh share.
internal static class Setup
{
    public const string MachinesHelp = "The machines, each as [USER@]HOST[=ADDRESS]. The default is this machine.";
    public const string NoStorageHelp = "Has no effect: no disk is added. Use Add-ClusterDisk.";
    public const string Needs = "ssh must log on to each other machine without a question, as root or as a user who may use sudo " +
        "without a password. After a failure, run the same command again.";

    public static void WritePlan(Cmdlet caller, JsonElement plan)
    {
        foreach (string step in plan.Field("steps").Texts()) caller.WriteVerbose(step);
        foreach (string note in plan.Field("notes").Texts()) caller.WriteWarning(note);
    }
}

[Cmdlet(VerbsCommon.New, "Cluster", SupportsShouldProcess = true), OutputType(typeof(Cluster))]
[Help("Builds a cluster of machines on which clusd is installed.", "New-Cluster CLUS1 -Node node1, node2, node3 -StaticAddress 192.0.2.10",
    Description = "Checks all machines, forms the cluster on the first, joins the others, and turns the console on. It adds an account " +
        "and saves it in the profile of clusctl, so that the other cmdlets reach the new cluster. " + Setup.Needs)]
public sealed class NewClusterCommand : ClusterCommand
{
    const string NoDomain = "New-Cluster creates no computer object. Set up the domain as docs/guides/active-directory.md describes.";

    [Parameter(Mandatory = true, Position = 0, HelpMessage = "The name of the cluster.")]
    public string Name { get; set; } = "";

    [Parameter(HelpMessage = Setup.MachinesHelp), ValidateNotNullOrEmpty]
    public string[] Node { get; set; } = ["localhost"];

    [Parameter(HelpMessage = "Free addresses, such as 192.0.2.10 or 192.0.2.10/24. The first must be in a network of the first machine.")]
    public string[]? StaticAddress { get; set; }

    [Parameter(HelpMessage = "Has no effect: only -StaticAddress gives a network an address. To keep the nodes off one, set its Role to 0.")]
    public string[]? IgnoreNetwork { get; set; }

    [Parameter(HelpMessage = Setup.NoStorageHelp)]
    public SwitchParameter NoStorage { get; set; }

    [Parameter, Unsupported("Add shared disks with Add-ClusterDisk.")]
    public SwitchParameter S2D { get; set; }

    [Parameter(HelpMessage = "Dns, or None for a cluster without -StaticAddress."), Alias("aap")]
    public AdminAccessPoint AdministrativeAccessPoint { get; set; } = AdminAccessPoint.Dns;

    [Parameter(HelpMessage = "Automatic or Singleton, which mean the same."), Alias("apnt")]
    public AdminAccessPointResType ManagementPointNetworkType { get; set; }

    [Parameter(HelpMessage = "Has no effect: the cmdlet does not ask.")]
    public SwitchParameter Force { get; set; }

    [Parameter(HelpMessage = "The first account. The default is admin, with the password in CLUSCTL_PASSWORD or a random one."), Credential]
    public PSCredential? Credential { get; set; }

    [Parameter, Unsupported(NoDomain + " -Credential names the cluster's first account.")]
    public PSCredential? Credentials { get; set; }

    [Parameter, Unsupported(NoDomain)]
    public string? Domain { get; set; }

    private protected override void Run()
    {
        string[] addresses = [.. (StaticAddress ?? []).Where(address => !string.IsNullOrEmpty(address)).Distinct()];
        CheckAccessPoint(addresses);
        string password = new System.Net.NetworkCredential("", Credential?.Password).Password;
        if (password.IndexOfAny(['\r', '\n']) >= 0) throw new ClusterCmdletException("The password must be one line.");
        string[] account = Credential == null ? [] : [$"--account={Credential.UserName}", "--password-stdin"];
        string[] flags = [.. Node.Select(node => $"--node={node}"), .. addresses.Take(1).Select(first => $"--address={first}"), .. account];
        if (!Confirm(Name, $"Build a cluster of {string.Join(", ", Node)}")) return;
        JsonElement built = Connect("").Json(["cluster", "create", .. flags, "--", Name], password);
        Setup.WritePlan(this, built);
        // CLUSCTL_HOST takes precedence over the new profile, and may name another cluster.
        bool isDefault = string.IsNullOrEmpty(Environment.GetEnvironmentVariable("CLUSCTL_HOST"));
        Connection at = Connect(isDefault ? "" : string.Join(',', built.Field("addresses").Texts()));
        if (addresses.Length > 1) at.Request("add-addresses", new { Addresses = addresses[1..] });
        WriteObject(at.GetCluster());
    }

    void CheckAccessPoint(string[] addresses)
    {
        if (AdministrativeAccessPoint is AdminAccessPoint.ActiveDirectory or AdminAccessPoint.ActiveDirectoryAndDns)
        {
            Refuse($"{NoDomain} Omit -AdministrativeAccessPoint.");
        }
        if (AdministrativeAccessPoint == AdminAccessPoint.None && addresses.Length > 0)
        {
            Refuse("A cluster without an access point has no address. Omit -StaticAddress or -AdministrativeAccessPoint.");
        }
        if (ManagementPointNetworkType == AdminAccessPointResType.Distributed)
        {
            Refuse("clusd has no distributed network name. Omit -ManagementPointNetworkType; " +
                "without -StaticAddress, clients use the addresses of the nodes.");
        }
    }
}

[Cmdlet(VerbsCommon.Add, "ClusterNode", SupportsShouldProcess = true), OutputType(typeof(ClusterNode))]
[Help("Joins machines on which clusd is installed to a cluster.", "Add-ClusterNode node4",
    Description = "Checks all machines, joins them through one of the cluster's nodes, and starts clusd on them. " + Setup.Needs)]
public sealed class AddClusterNodeCommand : ObjectCommand
{
    [Parameter(Position = 0, HelpMessage = Setup.MachinesHelp), ValidateNotNullOrEmpty]
    public string[] Name { get; set; } = ["localhost"];

    [Parameter(HelpMessage = "Only Node: there are no storage nodes.")]
    public NodeType Type { get; set; }

    [Parameter(HelpMessage = Setup.NoStorageHelp)]
    public SwitchParameter NoStorage { get; set; }

    [Parameter(HelpMessage = ClusterHelp)]
    public override string? Cluster { get; set; }

    private protected override void Run()
    {
        if (Type != NodeType.Node) Refuse("clusd has no storage nodes. Omit -Type.");
        Connection at = Connection;
        if (!Confirm(string.Join(", ", Name), "Add to the cluster")) return;
        JsonElement added = at.Json(["node", "add", "--", .. Name]);
        Setup.WritePlan(this, added);
        foreach (string node in added.Field("nodes").Texts()) WriteObject(at.Get<ClusterNode>(node));
    }
}

[Cmdlet(VerbsData.Update, "ClusterFunctionalLevel", SupportsShouldProcess = true), OutputType(typeof(Cluster))]
[Help("Raises the functional level by one, if all nodes support that.", "Update-ClusterFunctionalLevel -Force",
    Description = "A cluster that has the highest level of its nodes stays as it is. The features of a new release of clusd " +
        "do not need this cmdlet: they work once all nodes have the release.")]
public sealed class UpdateClusterFunctionalLevelCommand : ObjectCommand
{
    [Parameter(HelpMessage = ForceHelp)]
    public SwitchParameter Force { get; set; }

    private protected override void Run()
    {
        Cluster cluster = Connection.GetCluster();
        bool rises = At(cluster).Request("level-can-rise", new { }).GetBoolean();
        if (!Confirm(cluster.Name, "Update the functional level", ask: rises && !Force)) return;
        if (rises) At(cluster).Request("raise-level", new { From = cluster.ClusterFunctionalLevel });
        else WriteVerbose($"The level stays {cluster.ClusterFunctionalLevel}, which is the highest that the nodes support.");
        WriteUpdated(cluster);
    }
}
