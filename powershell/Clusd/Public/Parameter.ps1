function Get-ClusterParameter {
    <#
    .SYNOPSIS
    Gets the private properties of an object. The value of a secret is empty.
    .PARAMETER Name
    The names of the parameters, which may have wildcards. The default is all.
    .PARAMETER InputObject
    The object, such as a resource. The default is the cluster.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Get-ClusterResource 'Shop IP' | Get-ClusterParameter Address
    #>
    [CmdletBinding(PositionalBinding = $false)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string[]] $Name,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        foreach ($pattern in $Name ?? '*') {
            Invoke-ClusdStep $PSCmdlet {
                foreach ($owner in $InputObject ?? (Get-ClusdCluster $PSCmdlet)) {
                    Select-ClusdName @(Get-ClusdParameter $owner) $pattern parameter
                }
            }
        }
    }
}

function Set-ClusterParameter {
    <#
    .SYNOPSIS
    Sets private properties of an object, all or none.
    .PARAMETER Name
    The name of the parameter.
    .PARAMETER Value
    The value. A secure string or the password of a credential is stored as a secret, which no
    client can read.
    .PARAMETER Multiple
    Several names with their values.
    .PARAMETER Create
    Adds parameters that the object does not have, with the types of their values.
    .PARAMETER Delete
    Removes the parameters.
    .PARAMETER InputObject
    The object, such as a resource, or a parameter from Get-ClusterParameter. The default is the
    cluster.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Get-ClusterResource 'Shop IP' | Set-ClusterParameter -Multiple @{ Address = '192.0.2.80'; ProbePort = 59999 }
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess, DefaultParameterSetName = 'Single Parameter')]
    param(
        [Parameter(Position = 0, ParameterSetName = 'Single Parameter')] [ValidateNotNullOrEmpty()] [string] $Name,
        [Parameter(Position = 1, ParameterSetName = 'Single Parameter')] [psobject] $Value,
        [Parameter(Position = 0, ParameterSetName = 'Multiple Parameter')] [hashtable] $Multiple,
        [switch] $Create,
        [switch] $Delete,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        $hasValue = $PSBoundParameters.ContainsKey('Value')
        foreach ($piped in $InputObject ?? (New-ClusdObject cluster $Cluster)) {
            Invoke-ClusdStep $PSCmdlet {
                if ($Create -and $Delete) { throw (New-ClusdError '-Create and -Delete exclude each other.') }
                $owner, $key = $piped, $Name
                if ($piped.PSTypeNames -contains 'ClusterParameter') { $owner, $key = $piped.ClusterObject, ($Name ? $Name : $piped.Name) }
                Assert-ClusdObject $owner
                if (-not $Multiple -and -not ($key -and ($hasValue -or $Delete))) { throw (New-ClusdError 'Give -Name and -Value, or -Multiple.') }
                $values = $Multiple ?? @{ $key = $Value }
                $settings = foreach ($entry in $values.GetEnumerator()) {
                    $setting = ConvertTo-ClusdSetting $entry.Key $entry.Value
                    if (-not $Create) { $setting.Remove('type') }
                    $setting + @{ private = $true; delete = [bool] $Delete }
                }
                $action = ($Delete ? 'Delete ' : 'Set ') + ($values.PSBase.Keys -join ', ')
                if ($PSCmdlet.ShouldProcess($owner.Name, $action)) { Set-ClusdSetting $owner $settings }
            }
        }
    }
}
