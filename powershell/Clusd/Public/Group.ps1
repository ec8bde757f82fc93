function Get-ClusterGroup {
    <#
    .SYNOPSIS
    Gets groups, which are also called roles.
    .PARAMETER Name
    The names of the groups, which may have wildcards. The default is all.
    .PARAMETER VMId
    Not available with clusd.
    .PARAMETER InputObject
    The cluster, a node whose groups to get, or a resource whose group to get.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Get-ClusterNode NODE1 | Get-ClusterGroup
    #>
    [CmdletBinding(PositionalBinding = $false)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string[]] $Name,
        [Parameter(ValueFromPipelineByPropertyName)] [guid] $VMId,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Deny-ClusdParameter $PSCmdlet @{ VMId = 'There are no Hyper-V machines. Use -Name.' }
        Find-ClusdObject $PSCmdlet group
    }
}

function Add-ClusterGroup {
    <#
    .SYNOPSIS
    Creates an empty group.
    .PARAMETER Name
    The name of the group.
    .PARAMETER GroupType
    The kind of role that clients show for the group.
    .PARAMETER InputObject
    The cluster, from Get-Cluster.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Add-ClusterGroup Shop
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Mandatory, Position = 0)] [string[]] $Name,
        [Parameter(Position = 1)] [ValidateSet(
            'Cluster', 'AvailableStorage', 'Temporary', 'ClusterSharedVolume', 'ClusterStoragePool', 'FileServer',
            'DhcpServer', 'Dtc', 'Msmq', 'Wins', 'StandAloneDfs', 'GenericApplication', 'GenericService',
            'GenericScript', 'IScsiNameService', 'VirtualMachine', 'TsSessionBroker', 'IScsiTarget',
            'ScaleoutFileServer', 'VMReplicaBroker', 'TaskScheduler', 'Unknown')] [string] $GroupType,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        foreach ($one in $Name) {
            Invoke-ClusdStep $PSCmdlet {
                if (-not $PSCmdlet.ShouldProcess($one, 'Create the group')) { return }
                $connection = Get-ClusdConnection $PSCmdlet
                if ($GroupType) {
                    $group = @{ class = 'group'; name = $one; groupType = [int] [ClusterGroupType] $GroupType }
                    $null = Invoke-ClusdRequest create @{ class = 'cluster'; objects = @($group) } $connection
                } else {
                    $null = Invoke-Clusctl 'group', 'create', '--', $one -Cluster $connection
                }
                Get-ClusdObject group $one $connection
            }
        }
    }
}

function Remove-ClusterGroup {
    <#
    .SYNOPSIS
    Deletes a group.
    .PARAMETER Name
    The name of the group.
    .PARAMETER RemoveResources
    Also stops and deletes its resources. Otherwise the group must be empty.
    .PARAMETER Force
    Does not ask for confirmation.
    .PARAMETER VMId
    Not available with clusd.
    .PARAMETER InputObject
    The group, from Get-ClusterGroup.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Remove-ClusterGroup Shop -RemoveResources -Force
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string[]] $Name,
        [switch] $RemoveResources,
        [switch] $Force,
        [Parameter(ValueFromPipelineByPropertyName)] [guid] $VMId,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Deny-ClusdParameter $PSCmdlet @{ VMId = 'There are no Hyper-V machines. Use -Name.' }
        Invoke-ClusdChange $PSCmdlet group 'Delete the group' -Like "group rm --resources=$RemoveResources" -Ask {
            param($target)
            Invoke-ClusdVerb $target rm @('--yes'; if ($RemoveResources) { '--resources' })
        }
    }
}

function Start-ClusterGroup {
    <#
    .SYNOPSIS
    Brings a group online.
    .PARAMETER Name
    The name of the group.
    .PARAMETER Wait
    The longest time to wait, in seconds. 0 returns at once. The default is no limit.
    .PARAMETER ChooseBestNode
    Lets the cluster choose the node on which the group starts.
    .PARAMETER IgnoreLocked
    Not available with clusd.
    .PARAMETER InputObject
    The group, from Get-ClusterGroup.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Start-ClusterGroup Shop -Wait 60
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string] $Name,
        [ValidateRange(0, [int]::MaxValue)] [int] $Wait,
        [switch] $ChooseBestNode,
        [switch] $IgnoreLocked,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Deny-ClusdParameter $PSCmdlet @{ IgnoreLocked = 'Clear the property LockedFromMoving of the group instead.' }
        Invoke-ClusdChange $PSCmdlet group 'Start the group' -Like 'group online --wait' { param($target) Start-ClusdObject $PSCmdlet $target }
    }
}

function Stop-ClusterGroup {
    <#
    .SYNOPSIS
    Takes a group offline.
    .PARAMETER Name
    The name of the group.
    .PARAMETER Wait
    The longest time to wait, in seconds. 0 returns at once. The default is no limit.
    .PARAMETER IgnoreLocked
    Not available with clusd.
    .PARAMETER InputObject
    The group, from Get-ClusterGroup.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Stop-ClusterGroup Shop
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string] $Name,
        [ValidateRange(0, [int]::MaxValue)] [int] $Wait,
        [switch] $IgnoreLocked,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Deny-ClusdParameter $PSCmdlet @{ IgnoreLocked = 'Clear the property LockedFromMoving of the group instead.' }
        Invoke-ClusdChange $PSCmdlet group 'Stop the group' -Like 'group offline --wait' { param($target) Invoke-ClusdOperation $PSCmdlet $target offline '--yes' }
    }
}

function Move-ClusterGroup {
    <#
    .SYNOPSIS
    Moves a group to another node.
    .PARAMETER Name
    The name of the group.
    .PARAMETER Node
    The new owner. The default is the best other node.
    .PARAMETER Wait
    The longest time to wait, in seconds. 0 returns at once. The default is no limit.
    .PARAMETER IgnoreLocked
    Not available with clusd.
    .PARAMETER InputObject
    The group, from Get-ClusterGroup.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Move-ClusterGroup Shop NODE2
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string] $Name,
        [Parameter(Position = 1)] [ValidateNotNullOrEmpty()] [string] $Node,
        [ValidateRange(0, [int]::MaxValue)] [int] $Wait,
        [switch] $IgnoreLocked,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Deny-ClusdParameter $PSCmdlet @{ IgnoreLocked = 'Clear the property LockedFromMoving of the group instead.' }
        Invoke-ClusdChange $PSCmdlet group 'Move the group' -Like 'group move --wait' -LikeOperand @(if ($Node) { $Node }) {
            param($target)
            Invoke-ClusdOperation $PSCmdlet $target move '--yes' @(if ($Node) { $Node })
        }
    }
}
