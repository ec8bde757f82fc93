function Get-ClusterNode {
    <#
    .SYNOPSIS
    Gets nodes.
    .PARAMETER Name
    The names of the nodes, which may have wildcards. The default is all.
    .PARAMETER InputObject
    The cluster, or a group or resource whose owner to get.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Get-ClusterNode | Where-Object State -ne Up
    #>
    [CmdletBinding(PositionalBinding = $false)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string[]] $Name,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Find-ClusdObject $PSCmdlet node
    }
}

function Suspend-ClusterNode {
    <#
    .SYNOPSIS
    Pauses a node, so that it takes over no groups.
    .PARAMETER Name
    The name of the node.
    .PARAMETER TargetNode
    Not available with clusd.
    .PARAMETER Drain
    Also moves the groups of the node away. A group that no other node can run stays, and the drain fails.
    .PARAMETER ForceDrain
    Drains the node, and stops the groups that no other node can run.
    .PARAMETER Wait
    With -Drain, waits until the groups have left the node and are no longer pending.
    .PARAMETER InputObject
    The node, from Get-ClusterNode.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Suspend-ClusterNode NODE2 -Drain -Wait
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string[]] $Name,
        [Parameter(Position = 1)] [ValidateNotNullOrEmpty()] [string] $TargetNode,
        [switch] $Drain,
        [switch] $ForceDrain,
        [switch] $Wait,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Deny-ClusdParameter $PSCmdlet @{ TargetNode = 'Move the groups with Move-ClusterGroup -Node, and then drain.' }
        $drains, $keep = ($Drain -or $ForceDrain), "--keep-running=$(-not $ForceDrain)"
        Invoke-ClusdChange $PSCmdlet node ($drains ? 'Drain the node' : 'Pause the node') -Like ($drains ? "node drain $keep" : 'node pause') {
            param($target)
            if (-not $drains) {
                Invoke-ClusdVerb $target pause
            } elseif ($Wait) {
                $moved = @(Get-ClusdRelated group $target)
                Invoke-ClusdVerb $target drain '--yes', $keep, "--wait-timeout=$([int]::MaxValue)s"
                Wait-ClusdGroup $moved $target.Connection # a drain ends when the last group has left
            } else {
                Invoke-ClusdVerb $target drain '--yes', $keep, '--wait=false'
            }
            $target.Update()
            $target
        }
    }
}

function Resume-ClusterNode {
    <#
    .SYNOPSIS
    Resumes a paused node.
    .PARAMETER Name
    The name of the node.
    .PARAMETER Failback
    Which drained groups move back: none, which is the default, all, or those whose policy allows
    it.
    .PARAMETER InputObject
    The node, from Get-ClusterNode.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Resume-ClusterNode NODE2 -Failback Immediate
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string[]] $Name,
        [Parameter(Position = 1)] [ValidateSet('NoFailback', 'Immediate', 'Policy')] [string] $Failback,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Invoke-ClusdChange $PSCmdlet node 'Resume the node' -Like ($Failback -eq 'Immediate' ? 'node resume' : '') {
            param($target)
            $number = @{ Immediate = 1; Policy = 2 }[$Failback] ?? 0
            $null = Invoke-ClusdRequest resume @{ class = 'node'; name = $target.Name; failback = $number } $target.Connection
            $target.Update()
            $target
        }
    }
}

function Remove-ClusterNode {
    <#
    .SYNOPSIS
    Evicts a node from the cluster.
    .PARAMETER Name
    The name of the node.
    .PARAMETER Force
    Does not ask for confirmation.
    .PARAMETER Wait
    Not available with clusd.
    .PARAMETER CleanupDisks
    Not available with clusd.
    .PARAMETER IgnoreStorageConnectivityLoss
    Evicts the node even if it has the only current copy of a clone's data.
    .PARAMETER InputObject
    The node, from Get-ClusterNode.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Remove-ClusterNode NODE3 -Force
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string[]] $Name,
        [switch] $Force,
        [int] $Wait,
        [switch] $CleanupDisks,
        [switch] $IgnoreStorageConnectivityLoss,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Deny-ClusdParameter $PSCmdlet @{
            Wait = 'Omit it: the cmdlet waits until the groups have left the node.'
            CleanupDisks = 'There is no storage pool. Remove disks with Remove-ClusterResource.'
        }
        $risk = "--force=$IgnoreStorageConnectivityLoss"
        Invoke-ClusdChange $PSCmdlet node 'Evict the node' -Ask -Like "node evict $risk" { param($target) Invoke-ClusdVerb $target evict '--yes', $risk }
    }
}

function Stop-ClusterNode {
    <#
    .SYNOPSIS
    Stops the cluster service on a node, unless the cluster would lose quorum. Its groups move away.
    .PARAMETER Name
    The name of the node.
    .PARAMETER Wait
    The longest time to wait, in seconds. 0 returns at once. The default is 120.
    .PARAMETER InputObject
    The node, from Get-ClusterNode.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Stop-ClusterNode NODE2
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string[]] $Name,
        [ValidateRange(0, [int]::MaxValue)] [int] $Wait,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Invoke-ClusdChange $PSCmdlet node 'Stop the node' {
            param($target)
            $target.Update()
            $others = Get-ClusdOtherHost $target
            if ($target.State -ne 'Down') {
                if (-not (Invoke-ClusdRequest survives-stop @{ class = 'node'; name = $target.Name } $target.Connection)) {
                    throw (New-ClusdError "Without '$target' the cluster would lose quorum. To stop all nodes, use Stop-Cluster." InvalidOperation)
                }
                Invoke-ClusdService $target stop-service
            }
            Wait-ClusdNode $PSCmdlet $target Down $others
        }
    }
}

function Start-ClusterNode {
    <#
    .SYNOPSIS
    Starts the cluster service on a node that a client has stopped. The cluster must run.
    .PARAMETER Name
    The name of the node.
    .PARAMETER Wait
    The longest time to wait, in seconds. 0 returns at once. The default is 120.
    .PARAMETER ClearQuarantine
    Lets a node that failed too often host groups again.
    .PARAMETER PreventQuorum
    Lets the node only join a running cluster.
    .PARAMETER ForceQuorum
    Not available with clusd.
    .PARAMETER IgnorePersistentState
    Not available with clusd.
    .PARAMETER InputObject
    The node, from Get-ClusterNode.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Start-ClusterNode NODE2
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string[]] $Name,
        [ValidateRange(0, [int]::MaxValue)] [int] $Wait,
        [Alias('cq')] [switch] $ClearQuarantine,
        [Alias('pq')] [switch] $PreventQuorum,
        [Alias('fq', 'FixQuorum')] [switch] $ForceQuorum,
        [Alias('ips')] [switch] $IgnorePersistentState,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Deny-ClusdParameter $PSCmdlet @{
            ForceQuorum = 'Follow docs/guides/quorum-lost.md of the manual.'
            IgnorePersistentState = 'Set the cluster property IgnorePersistentStateOnStartup before the nodes stop.'
        }
        Invoke-ClusdChange $PSCmdlet node 'Start the node' {
            param($target)
            Invoke-ClusdService $target start-service @(if ($ClearQuarantine) { '/cq' }; if ($PreventQuorum) { '/pq' })
            Wait-ClusdNode $PSCmdlet $target Up, Paused $target.Connection
        }
    }
}
