# Builds and validates clusters. clusctl does the work, over ssh where a machine is not this one.

function New-Cluster {
    <#
    .SYNOPSIS
    Builds a cluster of machines on which clusd is installed.
    .DESCRIPTION
    Checks all machines, forms the cluster on the first, joins the others, and turns the console on.
    It adds an account and saves it in the profile of clusctl, so that the other cmdlets reach the
    new cluster. After a failure, run the same command again.

    ssh must log on to each other machine without a question, as root or as a user who may use sudo
    without a password. No disk is added, with or without -NoStorage: use Add-ClusterDisk.
    .PARAMETER Node
    The machines, each as [USER@]HOST[=ADDRESS]. The default is this machine.
    .PARAMETER StaticAddress
    One free address for the cluster, in a network of the first machine.
    .PARAMETER Credential
    The cluster's first account. The default is admin, with the password in CLUSCTL_PASSWORD or else
    a random one.
    .EXAMPLE
    New-Cluster -Name CLUS1 -Node node1, node2, node3 -StaticAddress 192.0.2.10
    #>
    [CmdletBinding(SupportsShouldProcess, PositionalBinding = $false)]
    param(
        [Parameter(Mandatory, Position = 0)] [string] $Name,
        [ValidateNotNullOrEmpty()] [string[]] $Node = 'localhost',
        [string[]] $StaticAddress = @(),
        [string[]] $IgnoreNetwork,
        [switch] $NoStorage,
        [switch] $S2D,
        [Alias('aap')] [ValidateSet('None', 'ActiveDirectoryAndDns', 'Dns', 'ActiveDirectory')] [string] $AdministrativeAccessPoint,
        [ValidateSet('Automatic', 'Singleton', 'Distributed')] [string] $ManagementPointNetworkType,
        [switch] $Force,
        [pscredential] $Credential
    )
    Deny-ClusdParameter $PSCmdlet @{
        S2D           = 'Add shared disks with Add-ClusterDisk.'
        IgnoreNetwork = 'Only the network of -StaticAddress gets an address. To keep the nodes off a network, set its Role to 0 afterwards.'
    }
    $refusal = if ($StaticAddress.Count -gt 1) {
        '-StaticAddress takes one address. Add the others to Cluster Group with Add-ClusterResource.'
    } elseif ($AdministrativeAccessPoint -like 'ActiveDirectory*') {
        'New-Cluster creates no computer object. Omit -AdministrativeAccessPoint, and set up the domain as docs/guides/active-directory.md describes.'
    } elseif ($AdministrativeAccessPoint -eq 'None' -and $StaticAddress) {
        'A cluster without an access point has no address. Omit -StaticAddress or -AdministrativeAccessPoint.'
    } elseif ($ManagementPointNetworkType -eq 'Distributed') {
        'clusd has no distributed network name. Omit -ManagementPointNetworkType; without -StaticAddress, clients use the addresses of the nodes.'
    }
    if ($refusal) { $PSCmdlet.ThrowTerminatingError((New-ClusdError $refusal NotImplemented)) }

    $flags = @(
        $Node | ForEach-Object { "--node=$_" }
        $StaticAddress | ForEach-Object { "--address=$_" }
        if ($Credential) { "--account=$($Credential.UserName)", '--password-stdin' }
    )
    $password = if ($Credential) { ConvertFrom-SecureString $Credential.Password -AsPlainText }
    if (-not $PSCmdlet.ShouldProcess($Name, "Build a cluster of $($Node -join ', ')")) { return }
    Invoke-ClusdStep $PSCmdlet {
        if ($password -match '[\r\n]') { throw (New-ClusdError 'The password must be one line.') }
        $built = Invoke-Clusctl (@('cluster', 'create') + $flags + '--' + $Name) -InputText $password
        Write-ClusdPlan $built
        # CLUSCTL_HOST takes precedence over the new profile, and may name another cluster.
        Get-ClusdObject cluster -Cluster ($env:CLUSCTL_HOST ? $built.addresses -join ',' : '')
    }
}

function Write-ClusdPlan {
    param([psobject] $Plan)
    foreach ($done in $Plan.steps) { Write-Verbose $done }
    foreach ($note in $Plan.notes) { Write-Warning $note }
}

function Add-ClusterNode {
    <#
    .SYNOPSIS
    Joins machines on which clusd is installed to a cluster.
    .DESCRIPTION
    Checks all machines, joins them and starts clusd on them. After a failure, run the same command
    again. ssh must reach the machines and one of the cluster's nodes, as for New-Cluster. No disk is
    added, with or without -NoStorage.
    .PARAMETER Name
    The machines, each as [USER@]HOST[=ADDRESS]. The default is this machine.
    .EXAMPLE
    Add-ClusterNode -Name node4
    #>
    [CmdletBinding(SupportsShouldProcess, PositionalBinding = $false)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string[]] $Name = 'localhost',
        [switch] $NoStorage,
        [Parameter(ValueFromPipeline)] [psobject] $InputObject,
        [string] $Cluster
    )
    process {
        if (-not $PSCmdlet.ShouldProcess($Name -join ', ', 'Add to the cluster')) { return }
        $connection = Get-ClusdConnection $PSCmdlet
        Invoke-ClusdStep $PSCmdlet {
            $added = Invoke-Clusctl (@('node', 'add', '--') + $Name) -Cluster $connection
            Write-ClusdPlan $added
            foreach ($joined in $added.nodes) { Get-ClusdObject node $joined $connection }
        }
    }
}

function Test-Cluster {
    <#
    .SYNOPSIS
    Validates a cluster, or checks that machines can become one.
    .DESCRIPTION
    Writes a report in HTML and returns its file. A check that fails is also a warning. Nothing is
    stopped or moved.

    For a cluster it runs "clusctl validate". If -Node names a machine that is no node of the
    cluster, it runs the fewer checks of New-Cluster and Add-ClusterNode over ssh instead.
    .PARAMETER ReportName
    The path of the report. The default is a new file in the temporary directory.
    .PARAMETER Ignore
    Only categories that clusd does not test: Storage, Inventory, Hyper-V Configuration and Storage
    Spaces Direct.
    .EXAMPLE
    Test-Cluster -Node node1, node2, node3
    #>
    [CmdletBinding(SupportsShouldProcess, PositionalBinding = $false)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string[]] $Node,
        [object[]] $Disk,
        [object[]] $Pool,
        [string] $ReportName,
        [switch] $List,
        [string[]] $Include,
        [string[]] $Ignore,
        [switch] $Force,
        [Parameter(ValueFromPipeline)] [psobject] $InputObject,
        [string] $Cluster
    )
    process {
        $select = 'All checks run, and none disturbs the cluster. To pick results, filter "clusctl validate -o json".'
        $denied = @{
            Disk    = 'No disk is taken offline for a test. Get-ClusterAvailableDisk lists the disks that the nodes share.'
            Pool    = 'It has no storage pools. Get-ClusterAvailableDisk lists the disks that the nodes share.'
            List    = '"clusctl validate" lists the checks with their results.'
            Include = $select
        }
        if ($Ignore | Where-Object { $_ -and $_ -notin 'Storage', 'Inventory', 'Hyper-V Configuration', 'Storage Spaces Direct' }) { $denied.Ignore = $select }
        Deny-ClusdParameter $PSCmdlet $denied

        $connection = Get-ClusdConnection $PSCmdlet
        $path = $ReportName ? $PSCmdlet.GetUnresolvedProviderPathFromPSPath($ReportName) :
            (Join-Path ([IO.Path]::GetTempPath()) "Validation Report $(Get-Date -Format 'yyyy-MM-dd') $([IO.Path]::GetRandomFileName())")
        if ($path -notmatch '\.html?$') { $path += '.htm' }
        if (-not $PSCmdlet.ShouldProcess($path, 'Validate, and write the report')) { return }
        Invoke-ClusdStep $PSCmdlet {
            $command = if ($Node -and -not (Test-ClusdMember $Node $connection)) { 'cluster', 'check', '--'; $Node } else { 'validate' }
            try {
                $page = Invoke-Clusctl (@('-o', 'html') + $command) -Cluster $connection -Text
            } catch {
                if ($_.TargetObject -isnot [psobject] -or $_.TargetObject.ExitCode -ne 6) { throw }
                $page = $_.TargetObject.Output
                Write-Warning "The validation has failed. The report names the faults: $path"
            }
            [IO.File]::WriteAllText($path, $page)
            Get-Item -LiteralPath $path -Force
        }
    }
}

# Reports whether all machines are nodes of the cluster. There may be no cluster yet.
function Test-ClusdMember {
    param([string[]] $Machines, [string] $Connection)
    try {
        $members = @(Get-ClusdObject node -Cluster $Connection).Name
    } catch {
        Write-Verbose "No cluster answers: $_"
        return $false
    }
    -not ($Machines | Where-Object { ($_ -split '\.')[0] -notin $members })
}
