# The cmdlets obey the preferences of the script, function or module that calls them.
$group = Add-TestGroup Shop web | Start-ClusterGroup
$before = clusctl export

Set-Content tidy.ps1 '[CmdletBinding(SupportsShouldProcess)] param() Remove-ClusterGroup Shop -RemoveResources -Force'
./tidy.ps1 -WhatIf
Assert-Failure { ./tidy.ps1 -Confirm } '*NonInteractive*'
Assert-Failure { Remove-ClusterGroup Shop -RemoveResources } '*NonInteractive*'
$null = New-Module {
    function Invoke-All {
        [CmdletBinding(SupportsShouldProcess)] param()
        Get-ClusterGroup | Stop-ClusterGroup
        Move-ClusterGroup Shop
        Get-ClusterNode | Suspend-ClusterNode -Drain
        Remove-ClusterResource web -Force
        Suspend-ClusterResource web
        Test-ClusterResourceFailure web
        Add-ClusterGroup Other
        Add-ClusterResourceType Other /bin/true
        $parameter = Get-ClusterResource web | Get-ClusterParameter CommandLine
        $parameter.Value = '/bin/true'
        $parameter | Set-ClusterParameter
    }
}
Assert-Same (Invoke-All -WhatIf) ''
Assert-Same (clusctl export) $before
Assert-Same (Get-ClusterGroup Shop | ConvertTo-Csv) ($group | ConvertTo-Csv)
Assert-Same (Get-ClusterNode).State 'Up Up Up'

$global:ErrorActionPreference = 'Continue'
$ErrorActionPreference = 'Stop'
Assert-Failure { Get-ClusterGroup Nothing } '*Nothing*'

# One failure is one record, and the other names are still served.
$Error.Clear()
Assert-Same (Get-ClusterGroup Nothing, Shop -ErrorAction SilentlyContinue -ErrorVariable failures) Shop
Assert-Same ($failures.Count, $Error.Count) '1 1'
Assert-Same ($failures[0].CategoryInfo.Category, $failures[0].Exception.NativeErrorCode, $failures[0].TargetObject) 'ObjectNotFound 5013 Nothing'
Assert-Same $(try { Start-ClusterGroup Nothing } catch [Microsoft.FailoverClusters.PowerShell.ClusterCmdletException] { 'caught' }) caught
Assert-Failure { Get-ClusterGroup -VMId (New-Guid) } '-VMId does not work*Use -Name.'
Assert-Failure { Stop-ClusterGroup "Shop`0x" } '*NUL*'
Assert-Failure { 'Shop' | Stop-ClusterGroup } '*no object of a cluster*'
Assert-Failure { Suspend-ClusterNode } '*this machine is no node*'

# An error further down the pipeline does not become one of the cmdlet.
Assert-Failure { Get-ClusterGroup -ErrorAction Ignore | ForEach-Object { throw [IO.IOException] 'mine' } } mine
Assert-Same (Get-ClusterGroup | Select-Object -First 1) 'Available Storage'

./tidy.ps1
Assert-Same (Get-ClusterGroup Sho*) ''
