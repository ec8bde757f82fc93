function Get-Cluster {
    <#
    .SYNOPSIS
    Gets the cluster. Assigning to one of its properties changes the cluster.
    .PARAMETER Name
    The name or address of the cluster or of a node. The default is that of clusctl.
    .PARAMETER Domain
    Not available with clusd.
    .EXAMPLE
    (Get-Cluster).SameSubnetThreshold = 40
    #>
    [CmdletBinding(PositionalBinding = $false)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string] $Name,
        [ValidateNotNullOrEmpty()] [string] $Domain
    )
    process {
        Deny-ClusdParameter $PSCmdlet @{ Domain = 'Name the cluster with -Name.' }
        Invoke-ClusdStep $PSCmdlet { Get-ClusdObject cluster -Cluster $Name }
    }
}

function Stop-Cluster {
    <#
    .SYNOPSIS
    Takes all groups offline and stops the cluster service on all nodes.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .PARAMETER Force
    Does not ask for confirmation.
    .PARAMETER Wait
    Not available with clusd.
    .PARAMETER InputObject
    The cluster, from Get-Cluster.
    .EXAMPLE
    Stop-Cluster -Force
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Position = 0)] [Alias('Name')] [ValidateNotNullOrEmpty()] [string] $Cluster,
        [switch] $Force,
        [int] $Wait,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject
    )
    process {
        Deny-ClusdParameter $PSCmdlet @{ Wait = 'The cmdlet waits until the groups have stopped. The property ShutdownTimeoutInMinutes limits that.' }
        Invoke-ClusdStep $PSCmdlet {
            $target = Get-ClusdCluster $PSCmdlet
            if (Confirm-ClusdChange $PSCmdlet $target.Name 'Stop the cluster' -Ask -Forecast cluster, shutdown -Connection $target.Connection) {
                $null = Invoke-Clusctl 'cluster', 'shutdown', '--yes' -Cluster $target.Connection
            }
        }
    }
}

function Get-ClusterLog {
    <#
    .SYNOPSIS
    Writes the log of each node to a file NODE_cluster.log, and returns the files.
    .PARAMETER Node
    The nodes whose logs to get. The default is all.
    .PARAMETER Destination
    The directory for the files. The default is the current one.
    .PARAMETER TimeSpan
    The age of the oldest line, in minutes.
    .PARAMETER SkipClusterState
    Has no effect: the log never includes the state.
    .PARAMETER UseLocalTime
    Not available with clusd.
    .PARAMETER Health
    Not available with clusd.
    .PARAMETER InputObject
    The cluster, from Get-Cluster.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Get-ClusterLog -Destination . -TimeSpan 15
    #>
    [CmdletBinding(PositionalBinding = $false)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string[]] $Node,
        [ValidateNotNullOrEmpty()] [string] $Destination,
        [Alias('Span')] [uint32] $TimeSpan,
        [Alias('scs')] [switch] $SkipClusterState,
        [Alias('lt')] [switch] $UseLocalTime,
        [switch] $Health,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Deny-ClusdParameter $PSCmdlet @{
            UseLocalTime = 'The times are in UTC. Use journalctl -u clusd on a node for local times.'
            Health = 'Use clusctl status.'
        }
        Invoke-ClusdStep $PSCmdlet {
            $directory = $PSCmdlet.GetUnresolvedProviderPathFromPSPath($Destination ? $Destination : '.')
            $arguments = @('log', "--dir=$directory", "--span=${TimeSpan}m"; foreach ($one in $Node) { "--node=$one" })
            $paths = Invoke-Clusctl $arguments -Cluster (Get-ClusdConnection $PSCmdlet) -Text
            foreach ($path in $paths.Trim() -split '\r?\n') { Get-Item -LiteralPath $path }
        }
    }
}

function Set-ClusterLog {
    <#
    .SYNOPSIS
    Sets the level of the log on all nodes.
    .PARAMETER Level
    0 is none, 1 errors, 2 warnings, 3 the level in clusd.yaml, 4 debug and 5 trace.
    .PARAMETER Size
    The size in MB. clusd stores it, but each node keeps 4 MB.
    .PARAMETER InputObject
    The cluster, from Get-Cluster.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Set-ClusterLog -Level 4
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [int] $Level,
        [int] $Size,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        $values = @{}
        foreach ($key in 'Level', 'Size') {
            if ($PSBoundParameters.ContainsKey($key)) { $values["ClusterLog$key"] = $PSBoundParameters[$key] }
        }
        Invoke-ClusdStep $PSCmdlet {
            $target = Get-ClusdCluster $PSCmdlet
            if ($values.Count -eq 0) { return $target }
            if ($PSCmdlet.ShouldProcess($target.Name, 'Change the log')) { Set-ClusdProperty $target $values; $target }
        }
    }
}

function Start-Cluster {
    <#
    .SYNOPSIS
    Starts a cluster that Stop-Cluster has stopped.
    .PARAMETER Name
    A majority of the nodes, separated by commas. The default is the hosts that clusctl login saved.
    The other nodes are started once the cluster runs.
    .PARAMETER Wait
    The longest time to wait, in seconds. 0 returns at once. The default is 120.
    .PARAMETER IgnorePersistentState
    Not available with clusd.
    .EXAMPLE
    Start-Cluster 'node1,node2,node3'
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Position = 0)] [Alias('Cluster')] [ValidateNotNullOrEmpty()] [string] $Name,
        [ValidateRange(0, [int]::MaxValue)] [int] $Wait,
        [Alias('ips')] [switch] $IgnorePersistentState
    )
    process {
        Deny-ClusdParameter $PSCmdlet @{ IgnorePersistentState = 'Set the cluster property IgnorePersistentStateOnStartup before the nodes stop.' }
        Invoke-ClusdStep $PSCmdlet {
            if (-not $PSCmdlet.ShouldProcess(($Name ? $Name : 'the default cluster'), 'Start the cluster')) { return }
            $script:DefaultClusterName = '' # a stopped cluster cannot confirm its name
            $null = Invoke-ClusdRequest start-service @{ class = 'cluster' } $Name
            $seconds = $PSCmdlet.MyInvocation.BoundParameters['Wait'] ?? 120
            if ($seconds -eq 0) { return }
            $target = New-ClusdObject cluster $Name
            if (-not (Wait-ClusdObject $target $seconds { $true })) {
                throw (New-ClusdError 'The nodes were started, but the cluster does not answer. Name a majority of its nodes, separated by commas.' OperationTimeout)
            }
            foreach ($node in Get-ClusdObject node -Cluster $Name | Where-Object State -EQ Down) {
                try { Invoke-ClusdService $node start-service } catch { Write-Warning "'$node' was not started: $_" }
            }
            $target
        }
    }
}
