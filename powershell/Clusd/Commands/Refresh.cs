namespace Microsoft.FailoverClusters.PowerShell;

/// A cmdlet that makes a resource talk to its DHCP or DNS server, which a dry run cannot forecast.
public abstract class RefreshCommand : ObjectCommand
{
    private protected void Refresh(ClusterResource resource, string action, string operation, object request)
    {
        if (!Confirm(resource.Name, action)) return;
        if (At(resource).Request(operation, request).GetString() is { Length: > 0 } warning) WriteWarning(warning);
        WriteUpdated(resource);
    }
}

[Cmdlet(VerbsData.Update, "ClusterIPResource", SupportsShouldProcess = true), OutputType(typeof(ClusterResource))]
[Help("Renews or releases the DHCP lease of an IP Address. A static address gets a warning.", "Update-ClusterIPResource 'Shop IP'")]
public sealed class UpdateClusterIPResourceCommand : RefreshCommand
{
    [Parameter(Position = 0, HelpMessage = "The name of the resource."), ValidateNotNullOrEmpty]
    public string? Name { get; set; }

    [Parameter(HelpMessage = "Renews the lease, which is the default. The resource must be online.")]
    public SwitchParameter Renew { get; set; }

    [Parameter(HelpMessage = "Releases the lease. Stop the resource first: an online one loses its address and fails.")]
    public SwitchParameter Release { get; set; }

    private protected override void Run()
    {
        if (Renew && Release) throw new ClusterCmdletException("Give either -Renew or -Release.");
        Each<ClusterResource>(Name, resource => Refresh(resource, Release ? "Release the DHCP lease" : "Renew the DHCP lease",
            "update-lease", new { Class = "resource", resource.Name, Release = Release.IsPresent }));
    }
}

[Cmdlet(VerbsData.Update, "ClusterNetworkNameResource", SupportsShouldProcess = true), OutputType(typeof(ClusterResource))]
[Help("Registers an online Network Name in DNS again. Outside a domain, one without DnsServer gets a warning.",
    "Update-ClusterNetworkNameResource 'Cluster Name'")]
public sealed class UpdateClusterNetworkNameResourceCommand : RefreshCommand
{
    [Parameter(Position = 0, HelpMessage = "The names of the resources."), ValidateNotNullOrEmpty]
    public string[]? Name { get; set; }

    private protected override void Run() => Each<ClusterResource>(Name, resource =>
        Refresh(resource, "Register the name in DNS", "register-name", new { Class = "resource", resource.Name }));
}
