namespace Microsoft.FailoverClusters.PowerShell;

public sealed class ClusterTestInfo
{
    internal ClusterTestInfo(JsonElement test) =>
        (Category, DisplayName, Description) = (test.Text("Category"), test.Text("DisplayName"), test.Text("Description"));

    public string Category { get; }
    public string DisplayName { get; }
    public string Description { get; }

    public override string ToString() => DisplayName;
}

[Cmdlet(VerbsDiagnostic.Test, "Cluster", SupportsShouldProcess = true), OutputType(typeof(ClusterTestInfo), typeof(FileInfo))]
[Help("Validates a cluster, or checks that machines can become one.", "Test-Cluster -Node node1, node2, node3 -Ignore Storage",
    Description = "Writes a report in HTML and returns its file. A test that fails is also a warning. Nothing is stopped or moved. " +
        "For a cluster it runs the checks of 'clusctl validate'. If -Node names a machine that is no node of the cluster, " +
        "it runs the fewer checks of New-Cluster and Add-ClusterNode over ssh instead.")]
public sealed class TestClusterCommand : ObjectCommand
{
    const string SharedDisks = "Get-ClusterAvailableDisk lists the disks that the nodes share.";

    [Parameter(Position = 0, HelpMessage = "The machines. The default is the nodes of the cluster."), ValidateNotNullOrEmpty]
    public string[]? Node { get; set; }

    [Parameter, Unsupported("No disk is taken offline for a test. " + SharedDisks)]
    public object[]? Disk { get; set; }

    [Parameter, Unsupported("There are no storage pools. " + SharedDisks)]
    public object[]? Pool { get; set; }

    [Parameter(HelpMessage = "The path of the report. The default is a new file in the temporary directory.")]
    public string? ReportName { get; set; }

    [Parameter(HelpMessage = "Lists the tests with their categories, and runs none.")]
    public SwitchParameter List { get; set; }

    [Parameter(HelpMessage = "The only tests or categories to report.")]
    public string[]? Include { get; set; }

    [Parameter(HelpMessage = "The tests or categories to leave out of the report.")]
    public string[]? Ignore { get; set; }

    [Parameter(HelpMessage = "Has no effect: the cmdlet does not ask.")]
    public SwitchParameter Force { get; set; }

    [Parameter(HelpMessage = "Has no effect: nothing is taken offline.")]
    public SwitchParameter KeepLocalStoragePoolsOnline { get; set; }

    [Parameter(HelpMessage = ClusterHelp)]
    public override string? Cluster { get; set; }

    private protected override void Run()
    {
        if (List)
        {
            foreach (JsonElement test in Connect("").Request("tests", new { Include, Ignore }).Items()) WriteObject(new ClusterTestInfo(test));
            return;
        }
        string path = ReportPath();
        if (!Confirm(path, "Validate, and write the report")) return;
        JsonElement report = Connection.Request("validate", new { Node, Include, Ignore });
        File.WriteAllText(path, report.Text("Page"));
        if (report.IsTrue("Failed")) WriteWarning($"The validation has failed. The report names the faults: {path}");
        WriteObject(InvokeProvider.Item.Get([path], force: true, literalPath: true), enumerateCollection: true);
    }

    string ReportPath()
    {
        string path = string.IsNullOrEmpty(ReportName)
            ? Path.Combine(Path.GetTempPath(), $"Validation Report {DateTime.Now:yyyy-MM-dd} {Path.GetRandomFileName()}")
            : GetUnresolvedProviderPathFromPSPath(ReportName);
        return Path.GetExtension(path).ToLowerInvariant() is ".htm" or ".html" ? path : path + ".htm";
    }
}
