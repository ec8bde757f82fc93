function Get-ClusterOwnerNode {
    <#
    .SYNOPSIS
    Gets the preferred owners of a group, or the possible owners of a resource or a type.
    .PARAMETER Group
    The name of the group.
    .PARAMETER Resource
    The name of the resource.
    .PARAMETER ResourceType
    The name of the type.
    .PARAMETER InputObject
    The group, resource or type.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    (Get-ClusterOwnerNode -Group Shop).OwnerNodes
    #>
    [CmdletBinding(PositionalBinding = $false)]
    param(
        [ValidateNotNullOrEmpty()] [string] $Group,
        [Alias('Res')] [ValidateNotNullOrEmpty()] [string] $Resource,
        [Alias('ResType')] [ValidateNotNullOrEmpty()] [string] $ResourceType,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Invoke-ClusdStep $PSCmdlet {
            foreach ($target in Get-ClusdOwned $PSCmdlet @{ Group = 'group'; Resource = 'resource'; ResourceType = 'type' }) {
                $names = if ($target.Kind -eq 'group') {
                    Invoke-ClusdRequest preferred @{ class = 'group'; name = $target.Name } $target.Connection
                } else {
                    Invoke-Clusctl $target.Kind, 'owners', '--', $target.Name -Cluster $target.Connection | ForEach-Object { $_.node }
                }
                $nodes = @(foreach ($one in $names) { New-ClusdObject node $target.Connection $one })
                [pscustomobject] @{ PSTypeName = 'ClusterOwnerNodeList'; ClusterObject = $target; OwnerNodes = $nodes }
            }
        }
    }
}

function Set-ClusterOwnerNode {
    <#
    .SYNOPSIS
    Sets the preferred owners of a group, or the possible owners of a resource.
    .PARAMETER Owners
    The nodes, for a group in order of preference. An empty list removes the preference.
    .PARAMETER Group
    The name of the group.
    .PARAMETER Resource
    The name of the resource.
    .PARAMETER InputObject
    The group or resource.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Set-ClusterOwnerNode -Group Shop -Owners NODE2, NODE1
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Mandatory)] [AllowEmptyCollection()] [AllowEmptyString()] [string[]] $Owners,
        [ValidateNotNullOrEmpty()] [string] $Group,
        [ValidateNotNullOrEmpty()] [string] $Resource,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Invoke-ClusdStep $PSCmdlet {
            foreach ($target in Get-ClusdOwned $PSCmdlet @{ Group = 'group'; Resource = 'resource' }) {
                $nodes = @($Owners -ne '')
                if (-not $nodes -and $target.Kind -eq 'resource') { throw (New-ClusdError "The resource '$target' needs a possible owner. Name a node.") }
                $command = @($target.Kind, 'owners', '--', $target.Name) + ($nodes ? $nodes : '-')
                if (Confirm-ClusdChange $PSCmdlet $target.Name 'Set the owners' -Forecast $command -Connection $target.Connection) {
                    $null = Invoke-Clusctl $command -Cluster $target.Connection
                }
            }
        }
    }
}
