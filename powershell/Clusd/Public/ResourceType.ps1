function Get-ClusterResourceType {
    <#
    .SYNOPSIS
    Gets resource types.
    .PARAMETER Name
    The names of the types, which may have wildcards. The default is all.
    .PARAMETER InputObject
    The cluster, or a resource whose type to get.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Get-ClusterResourceType 'Generic*'
    #>
    [CmdletBinding(PositionalBinding = $false)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string[]] $Name,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Find-ClusdObject $PSCmdlet type
    }
}

function Add-ClusterResourceType {
    <#
    .SYNOPSIS
    Registers a resource type. Its handler must be installed on all nodes.
    .PARAMETER Name
    The name of the type.
    .PARAMETER Dll
    The program that handles the resources.
    .PARAMETER DisplayName
    The name that clients show.
    .PARAMETER InputObject
    The cluster, from Get-Cluster.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Add-ClusterResourceType Queue /usr/lib/clusd/queue
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Mandatory, Position = 0)] [string] $Name,
        [Parameter(Mandatory, Position = 1)] [string] $Dll,
        [Parameter(Position = 2)] [ValidateNotNullOrEmpty()] [string] $DisplayName,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Invoke-ClusdStep $PSCmdlet {
            if (-not $PSCmdlet.ShouldProcess($Name, 'Create the resource type')) { return }
            $connection = Get-ClusdConnection $PSCmdlet
            $null = Invoke-Clusctl 'type', 'create', "--handler=$Dll", "--display=$DisplayName", '--', $Name -Cluster $connection
            Get-ClusdObject type $Name $connection
        }
    }
}

function Remove-ClusterResourceType {
    <#
    .SYNOPSIS
    Deletes a resource type that has no resources.
    .PARAMETER Name
    The name of the type.
    .PARAMETER InputObject
    The resource type, from Get-ClusterResourceType.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Remove-ClusterResourceType Queue
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string[]] $Name,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Invoke-ClusdChange $PSCmdlet type 'Delete the resource type' -Like 'type rm' { param($target) Invoke-ClusdVerb $target rm '--yes' }
    }
}
