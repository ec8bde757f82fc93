namespace Microsoft.FailoverClusters.PowerShell;

[Cmdlet(VerbsCommon.Get, "ClusterLog"), OutputType(typeof(FileInfo))]
[Help("Writes the log of each node to a file NODE_cluster.log, and returns the files.", "Get-ClusterLog -Destination . -TimeSpan 15")]
public sealed class GetClusterLogCommand : ObjectCommand
{
    const string OneLog = "Has no effect: a node has one log for all its parts.";
    const string NoHistory = "Collect the metrics of the nodes with Prometheus.";
    const string NoDiagnostics = "Use Test-Cluster -Include Network.";

    [Parameter(Position = 0, HelpMessage = "The nodes whose logs to get. The default is all."), ValidateNotNullOrEmpty]
    public string[]? Node { get; set; }

    [Parameter(HelpMessage = "The directory for the files. The default is the current one."), ValidateNotNullOrEmpty]
    public string Destination { get; set; } = ".";

    [Parameter(HelpMessage = "The age of the oldest line, in minutes."), Alias("Span")]
    public uint TimeSpan { get; set; }

    [Parameter(HelpMessage = "Gives the times in the zone of this machine, and not in UTC."), Alias("lt")]
    public SwitchParameter UseLocalTime { get; set; }

    [Parameter(HelpMessage = "Has no effect: the log never includes the state."), Alias("scs")]
    public SwitchParameter SkipClusterState { get; set; }

    [Parameter(HelpMessage = OneLog)]
    public SwitchParameter Health { get; set; }

    [Parameter(HelpMessage = OneLog)]
    public SwitchParameter Netft { get; set; }

    [Parameter(HelpMessage = OneLog)]
    public SwitchParameter ClusWmi { get; set; }

    [Parameter(HelpMessage = OneLog)]
    public SwitchParameter NoCollateLogs { get; set; }

    [Parameter, Unsupported(NoHistory)]
    public SwitchParameter ExportClusterPerformanceHistory { get; set; }

    [Parameter, Unsupported(NoHistory)]
    public string? PerformanceHistoryTimeFrame { get; set; }

    [Parameter, Unsupported(NoDiagnostics)]
    public SwitchParameter NetworkDiagnostics { get; set; }

    [Parameter, Unsupported(NoDiagnostics)]
    public int NetworkDiagnosticsLevel { get; set; }

    private protected override void Run()
    {
        var request = new { Node, Dir = GetUnresolvedProviderPathFromPSPath(Destination), Minutes = TimeSpan, Local = UseLocalTime.IsPresent };
        string[] paths = Connection.Run(["module", "log"], Connection.Encode(request)).Lines();
        WriteObject(InvokeProvider.Item.Get(paths, force: true, literalPath: true), enumerateCollection: true);
    }
}

[Cmdlet(VerbsCommon.Set, "ClusterLog", SupportsShouldProcess = true), OutputType(typeof(Cluster))]
[Help("Sets the level of the log on all nodes.", "Set-ClusterLog -Level 4")]
public sealed class SetClusterLogCommand : ObjectCommand
{
    [Parameter(HelpMessage = "0 is none, 1 errors, 2 warnings, 3 the level in clusd.yaml, 4 debug and 5 trace.")]
    public int Level { get; set; }

    [Parameter(HelpMessage = "The size in MB. clusd stores it, but each node keeps 4 MB.")]
    public int Size { get; set; }

    private protected override void Run()
    {
        Cluster cluster = Connection.GetCluster();
        List<Setting> settings = [];
        if (Given(nameof(Level))) settings.Add(Setting.Of("ClusterLogLevel", Level));
        if (Given(nameof(Size))) settings.Add(Setting.Of("ClusterLogSize", Size));
        if (settings.Count > 0)
        {
            if (!Confirm(cluster.Name, "Change the log")) return;
            cluster.Store(At(cluster), settings);
        }
        WriteObject(cluster);
    }
}
