namespace Microsoft.FailoverClusters.PowerShell;

public sealed class ClusterQuorumSettings : ShortNamed
{
    /// Reads the settings, and warns of what is wrong with the witness.
    internal ClusterQuorumSettings(Connection at)
    {
        JsonElement votes = at.Json(["quorum"]), store = votes.Field("store");
        if (store.Text("problem") != "") at.Warn($"The witness has failed: {store.Text("problem")}");
        foreach (JsonElement flaw in store.Items("flaws")) at.Warn($"The witness has a flaw: {flaw.Text("cause")}; {flaw.Text("remedy")}");
        Cluster = at.GetCluster();
        QuorumResource = at.Refer<ClusterResource>(votes.Text("witness"));
    }

    public Cluster Cluster { get; }
    public ClusterResource? QuorumResource { get; }
    public ClusterQuorumType QuorumType => ClusterQuorumType.Majority; // a disk never has the only vote
}

[Cmdlet(VerbsCommon.Get, "ClusterQuorum"), OutputType(typeof(ClusterQuorumSettings))]
[Help("Gets the witness of a cluster.", "(Get-ClusterQuorum).QuorumResource | Get-ClusterParameter",
    Description = "QuorumResource is the share, disk or cloud witness. It is empty without one, and for a witness machine, " +
        "which is no resource. 'clusctl quorum' shows all votes.")]
public sealed class GetClusterQuorumCommand : ObjectCommand
{
    [Parameter(Position = 0, HelpMessage = ClusterHelp)]
    public override string? Cluster { get; set; }

    private protected override void Run() => WriteObject(new ClusterQuorumSettings(Connection));
}

[Cmdlet(VerbsCommon.Set, "ClusterQuorum", SupportsShouldProcess = true), OutputType(typeof(ClusterQuorumSettings))]
[Help("Sets or removes the witness of a cluster.", @"Set-ClusterQuorum -FileShareWitness \\files\quorum -Credential (Get-Credential clus1)",
    Description = "Every node that is up tests the new witness first. If one cannot use it, the present witness stays.")]
public sealed class SetClusterQuorumCommand : ObjectCommand
{
    [Parameter(HelpMessage = "Removes the witness, and deletes its resource and its credentials."), Alias("NodeMajority")]
    public SwitchParameter NoWitness { get; set; }

    [Parameter(HelpMessage = @"\\SERVER\SHARE, or a directory on a share that every node has mounted.")]
    [Alias("NodeAndFileShareMajority"), ValidateNotNullOrEmpty]
    public string? FileShareWitness { get; set; }

    [Parameter(HelpMessage = @"The user and the password for \\SERVER\SHARE."), Credential, ValidateNotNull]
    public PSCredential? Credential { get; set; }

    [Parameter(HelpMessage = "A shared device without a file system, such as /dev/disk/by-id/wwn-0x5000c500a1b2c3d4, " +
        "or the name of an online Physical Disk resource for one.")]
    [Alias("NodeAndDiskMajority"), ValidateNotNullOrEmpty]
    public string? DiskWitness { get; set; }

    [Parameter(HelpMessage = "Uses a blob in Azure or an object in S3.")]
    public SwitchParameter CloudWitness { get; set; }

    [Parameter(HelpMessage = "The storage account, or the ID of the S3 access key."), ValidateNotNullOrEmpty]
    public string? AccountName { get; set; }

    [Parameter(HelpMessage = "The key of the account, a shared access signature, or the secret key for S3."), ValidateNotNullOrEmpty]
    public string? AccessKey { get; set; }

    [Parameter(HelpMessage = "A shared access signature for Azure, in place of -AccessKey."), ValidateNotNullOrEmpty]
    public string? SASToken { get; set; }

    [Parameter(HelpMessage = "The container in Azure. The default is msft-cloud-witness."), ValidateNotNullOrEmpty]
    public string? ContainerName { get; set; }

    [Parameter(HelpMessage = "The domain of the Azure cloud, by default core.windows.net, or a URL for 'clusctl quorum witness --cloud'.")]
    [ValidateNotNullOrEmpty]
    public string? Endpoint { get; set; }

    [Parameter(HelpMessage = "Raises SameSubnetThreshold if the witness is too slow for the lease.")]
    public SwitchParameter AdjustTiming { get; set; }

    [Parameter(HelpMessage = ClusterHelp)]
    public override string? Cluster { get; set; }

    [Parameter, Unsupported("A disk never has the only vote. Use -DiskWitness.")]
    public string? DiskOnly { get; set; }

    private protected override void Run()
    {
        Connection at = Connection;
        var request = new
        {
            NoWitness = NoWitness.IsPresent, DiskWitness, AdjustTiming = AdjustTiming.IsPresent,
            FileShareWitness, Credential?.UserName, new System.Net.NetworkCredential("", Credential?.Password).Password,
            CloudWitness = CloudWitness.IsPresent, AccountName, AccessKey, SASToken, ContainerName, Endpoint,
        };
        // There is no forecast, because that would send the credentials to the store.
        string action = at.Request("describe-witness", request).ToString();
        if (!Confirm(at.GetCluster().Name, action)) return;
        foreach (string line in at.Request("set-witness", request).Texts()) WriteVerbose(line);
        WriteObject(new ClusterQuorumSettings(at));
    }
}
