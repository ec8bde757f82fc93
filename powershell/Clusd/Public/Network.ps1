function Get-ClusterNetwork {
    <#
    .SYNOPSIS
    Gets the networks of a cluster.
    .DESCRIPTION
    A network is a subnet that the nodes have found. Assign to Name, Role or Metric to change it.
    .PARAMETER Name
    Names or patterns of networks. The default is all.
    .PARAMETER InputObject
    The cluster.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is the cluster that clusctl uses.
    .EXAMPLE
    (Get-ClusterNetwork 'Cluster Network 2').Role = 'Cluster'

    Keeps clients off a network.
    #>
    [CmdletBinding(PositionalBinding = $false)]
    [OutputType('ClusterNetwork')]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string[]] $Name,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [string] $Cluster
    )
    process { Find-ClusdObject $PSCmdlet network }
}

function Get-ClusterNetworkInterface {
    <#
    .SYNOPSIS
    Gets the interfaces that connect the nodes to the networks.
    .PARAMETER Name
    Names or patterns of interfaces. The default is all.
    .PARAMETER Node
    Returns only the interfaces of these nodes.
    .PARAMETER Network
    Returns only the interfaces on these networks.
    .PARAMETER InputObject
    The cluster, a network or a node.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is the cluster that clusctl uses.
    .EXAMPLE
    Get-ClusterNetworkInterface -Node NODE1 | Format-Table Name, Address, State
    #>
    [CmdletBinding(PositionalBinding = $false)]
    [OutputType('ClusterNetworkInterface')]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string[]] $Name,
        [ValidateNotNullOrEmpty()] [string[]] $Node,
        [ValidateNotNullOrEmpty()] [string[]] $Network,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [string] $Cluster
    )
    process {
        $interfaces = @(Find-ClusdObject $PSCmdlet interface)
        foreach ($filter in @{ node = $Node; network = $Network }.GetEnumerator()) {
            if (-not $filter.Value -or -not $interfaces) { continue }
            $kind = $filter.Key
            $interfaces = @(Invoke-ClusdStep $PSCmdlet {
                    $all = @(Get-ClusdObject $kind -Cluster (Get-ClusdConnection $PSCmdlet))
                    $chosen = foreach ($pattern in $filter.Value) { Select-ClusdName $all $pattern $kind }
                    $interfaces | Where-Object { $_.$kind.Name -in @($chosen).ForEach('ToString') }
                })
        }
        $interfaces
    }
}
