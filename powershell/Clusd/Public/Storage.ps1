class ClusterDiskInfo {
    [psobject] $Cluster
    [string] $Id
    [string] $Name # its link in /dev/disk/by-id
    [uint64] $Size
    [string] $FileSystem
    [string] $Label
    [string] $Problem # why it is not available
}

function Get-ClusterAvailableDisk {
    <#
    .SYNOPSIS
    Gets the shared disks that nothing uses.
    .DESCRIPTION
    A disk is available if every node sees it with the same single file system. It has no Number,
    because each node numbers its disks by itself. Select it by Name, Label or Size.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is the cluster that clusctl uses.
    .PARAMETER All
    Also returns the disks that are not available. Their property Problem says why.
    .PARAMETER Disk
    Does not work with clusd. Filter the output.
    .PARAMETER InputObject
    The cluster.
    .EXAMPLE
    Get-ClusterAvailableDisk -All | Format-Table Name, Size, Problem
    #>
    [CmdletBinding(PositionalBinding = $false)]
    [OutputType('ClusterDiskInfo')]
    param(
        [Parameter(Position = 0)] [string] $Cluster,
        [switch] $All,
        [Parameter(ValueFromPipeline)] [ciminstance] $Disk,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject
    )
    process {
        Deny-ClusdParameter $PSCmdlet @{ Disk = 'Filter the output by Name, Label or Size.' }
        Invoke-ClusdStep $PSCmdlet {
            $owner = Get-ClusdCluster $PSCmdlet
            foreach ($row in Invoke-Clusctl 'disk', 'list', "--all=$All" -Cluster $owner.Connection) {
                [ClusterDiskInfo] @{
                    Cluster = $owner; Id = $row.id; Name = $row.disk; Size = $row.bytes; FileSystem = $row.file_system
                    Label = $row.label; Problem = $row.PSObject.Properties['problem']?.Value
                }
            }
        }
    }
}

function Add-ClusterDisk {
    <#
    .SYNOPSIS
    Makes a resource of an available disk, and brings it online.
    .DESCRIPTION
    The resource is named "Cluster Disk N", belongs to the group Available Storage, and mounts the
    disk at /srv/clusd/UUID. "clusctl disk add" lets you choose all three.
    .PARAMETER InputObject
    Disks from Get-ClusterAvailableDisk, or their names in /dev/disk/by-id.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is the cluster that clusctl uses.
    .EXAMPLE
    Get-ClusterAvailableDisk | Where-Object Label -eq shop | Add-ClusterDisk
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    [OutputType('ClusterResource')]
    param(
        [Parameter(Mandatory, Position = 0, ValueFromPipeline)] [psobject[]] $InputObject,
        [string] $Cluster
    )
    process {
        foreach ($disk in $InputObject) {
            Invoke-ClusdStep $PSCmdlet {
                $link, $connection = $disk -is [ClusterDiskInfo] ? ($disk.Name, $disk.Cluster.Connection) : ($disk, $Cluster)
                if ($link -isnot [string]) { throw (New-ClusdError "The input '$disk' is no disk. Pipe the output of Get-ClusterAvailableDisk.") }
                if (-not (Confirm-ClusdChange $PSCmdlet $link 'Add the disk, and mount it')) { return }
                $name = Invoke-Clusctl 'disk', 'add', '--output=name', '--', $link -Cluster $connection -Text
                Invoke-ClusdOperation $PSCmdlet (Get-ClusdObject resource $name.Trim() $connection) online
            } $disk
        }
    }
}

function New-ClusdSharedVolumeError {
    param([string] $Alternative, [Management.Automation.ErrorCategory] $Category = 'NotImplemented')
    New-ClusdError "clusd has no cluster shared volumes. A Physical Disk is mounted on one node at a time: $Alternative." $Category
}

# Is the body of the cmdlets that list shared volumes. A cluster that does not answer is an error.
function Find-ClusdSharedVolume {
    param([Management.Automation.PSCmdlet] $Caller, [string[]] $Patterns)
    Invoke-ClusdStep $Caller {
        $null = Get-ClusdObject cluster -Cluster (Get-ClusdConnection $Caller)
        if ($Patterns | Where-Object { -not [WildcardPattern]::ContainsWildcardCharacters($_) }) {
            throw (New-ClusdSharedVolumeError 'use Get-ClusterResource' ObjectNotFound)
        }
    }
}

function Get-ClusterSharedVolume {
    <#
    .SYNOPSIS
    Returns nothing, because clusd has no cluster shared volumes.
    .DESCRIPTION
    It lets scripts that go through all storage run. A name that is no pattern is an error.
    .EXAMPLE
    @(Get-ClusterSharedVolume).Count
    #>
    [CmdletBinding(PositionalBinding = $false)]
    param(
        [Parameter(Position = 0)] [string[]] $Name,
        [Parameter(ValueFromPipeline)] [psobject] $InputObject,
        [string] $Cluster
    )
    process { Find-ClusdSharedVolume $PSCmdlet $Name }
}

function Get-ClusterSharedVolumeState {
    <#
    .SYNOPSIS
    Returns nothing, because clusd has no cluster shared volumes.
    .DESCRIPTION
    It lets scripts that go through all storage run. A name that is no pattern is an error.
    .EXAMPLE
    @(Get-ClusterSharedVolumeState).Count
    #>
    [CmdletBinding(PositionalBinding = $false)]
    param(
        [Parameter(Position = 0)] [string[]] $Name,
        [string[]] $Node,
        [Parameter(ValueFromPipeline)] [psobject] $InputObject,
        [string] $Cluster
    )
    process { Find-ClusdSharedVolume $PSCmdlet $Name }
}

function Add-ClusterSharedVolume {
    <#
    .SYNOPSIS
    Fails, because clusd has no cluster shared volumes.
    .DESCRIPTION
    Put the disk into the group that uses it, as the example does.
    .EXAMPLE
    Move-ClusterResource 'Cluster Disk 1' -Group Shop
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Position = 0)] [string[]] $Name,
        [Parameter(ValueFromPipeline)] [psobject] $InputObject,
        [string] $Cluster
    )
    process { $PSCmdlet.ThrowTerminatingError((New-ClusdSharedVolumeError 'put it into a group with Move-ClusterResource')) }
}

function Move-ClusterSharedVolume {
    <#
    .SYNOPSIS
    Fails, because clusd has no cluster shared volumes.
    .DESCRIPTION
    Move the group that has the disk, as the example does.
    .EXAMPLE
    Move-ClusterGroup Shop -Node NODE2
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Position = 0)] [string] $Name,
        [Parameter(Position = 1)] [string] $Node,
        [int] $Wait,
        [Parameter(ValueFromPipeline)] [psobject] $InputObject,
        [string] $Cluster
    )
    process { $PSCmdlet.ThrowTerminatingError((New-ClusdSharedVolumeError 'move its group with Move-ClusterGroup')) }
}

function Remove-ClusterSharedVolume {
    <#
    .SYNOPSIS
    Fails, because clusd has no cluster shared volumes.
    .DESCRIPTION
    Remove the resource of the disk, as the example does.
    .EXAMPLE
    Remove-ClusterResource 'Cluster Disk 1'
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Position = 0)] [string[]] $Name,
        [Parameter(ValueFromPipeline)] [psobject] $InputObject,
        [string] $Cluster
    )
    process { $PSCmdlet.ThrowTerminatingError((New-ClusdSharedVolumeError 'use Remove-ClusterResource')) }
}
