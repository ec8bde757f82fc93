function Get-ClusterResourceDependency {
    <#
    .SYNOPSIS
    Gets the dependency expression of a resource.
    .PARAMETER Resource
    The names of the resources.
    .PARAMETER Guid
    Writes IDs instead of names in the expression.
    .PARAMETER InputObject
    The resource, from Get-ClusterResource.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Get-ClusterGroup Shop | Get-ClusterResource | Get-ClusterResourceDependency
    #>
    [CmdletBinding(PositionalBinding = $false)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string[]] $Resource,
        [switch] $Guid,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        foreach ($target in Get-ClusdTarget $PSCmdlet resource Resource) {
            Invoke-ClusdStep $PSCmdlet {
                $expression = if ($Guid) {
                    Invoke-ClusdRequest dependency-ids @{ class = 'resource'; name = $target.Name } $target.Connection
                } else {
                    (Invoke-Clusctl 'dep', 'show', '--', $target.Name -Cluster $target.Connection).dependsOn
                }
                [pscustomobject] @{ PSTypeName = 'ClusterResourceDependency'; Resource = $target; DependencyExpression = $expression }
            }
        }
    }
}

function Add-ClusterResourceDependency {
    <#
    .SYNOPSIS
    Makes a resource depend on another one of its group.
    .PARAMETER Resource
    The name of the dependent resource.
    .PARAMETER Provider
    The name of the resource that it depends on.
    .PARAMETER InputObject
    The resource, from Get-ClusterResource.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Add-ClusterResourceDependency web 'Shop IP'
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string] $Resource,
        [Parameter(Position = 1)] [ValidateNotNullOrEmpty()] [string] $Provider,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Invoke-ClusdChange $PSCmdlet resource 'Add the dependency' -Like 'dep add' -LikeOperand $Provider -NameParameter Resource {
            param($target)
            $null = Invoke-Clusctl 'dep', 'add', '--', $target.Name, (Get-ClusdRequired $PSCmdlet Provider) -Cluster $target.Connection
            $target
        }
    }
}

function Remove-ClusterResourceDependency {
    <#
    .SYNOPSIS
    Removes one dependency of a resource.
    .PARAMETER Resource
    The name of the dependent resource.
    .PARAMETER Provider
    The name of the resource that it depends on.
    .PARAMETER InputObject
    The resource, from Get-ClusterResource.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Remove-ClusterResourceDependency web 'Shop IP'
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string] $Resource,
        [Parameter(Position = 1)] [ValidateNotNullOrEmpty()] [string] $Provider,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Invoke-ClusdChange $PSCmdlet resource 'Remove the dependency' -Like 'dep rm' -LikeOperand $Provider -NameParameter Resource {
            param($target)
            $null = Invoke-Clusctl 'dep', 'rm', '--', $target.Name, (Get-ClusdRequired $PSCmdlet Provider) -Cluster $target.Connection
            $target
        }
    }
}

function Set-ClusterResourceDependency {
    <#
    .SYNOPSIS
    Replaces the dependencies of a resource.
    .PARAMETER Resource
    The name of the dependent resource.
    .PARAMETER Dependency
    The expression. An empty one removes all dependencies.
    .PARAMETER InputObject
    The resource, from Get-ClusterResource.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Set-ClusterResourceDependency web '[Shop IP] and ([Disk A] or [Disk B])'
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string] $Resource,
        [Parameter(Position = 1)] [string] $Dependency,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Invoke-ClusdChange $PSCmdlet resource 'Set the dependency' -Like 'dep set' -LikeOperand $Dependency -NameParameter Resource {
            param($target)
            $null = Invoke-Clusctl 'dep', 'set', '--', $target.Name, (Get-ClusdRequired $PSCmdlet Dependency) -Cluster $target.Connection
            $target
        }
    }
}
