# Move-ClusterVirtualMachineRole with a guest that is offline. TestMigration has one that runs.
$first, $second, $third = Get-ClusterNode
$group = Add-ClusterGroup Mail
Assert-Failure { Move-ClusterVirtualMachineRole Mail } '*has no virtual machine*Move-ClusterGroup*'
$group | Add-ClusterResource mail -Type 'Virtual Machine' | Set-ClusterParameter -Multiple @{ Domain = 'mail'; URI = 'test:///default' }
$null = $group | Move-ClusterGroup -Node $first

Assert-Same (Move-ClusterVirtualMachineRole Mail $second | ForEach-Object { $_.State, $_.OwnerNode }) 'Offline', $second
Assert-Same ($group | Move-ClusterVirtualMachineRole -Node $third -MigrationType TurnOff -IgnoreLocked).OwnerNode $third
Assert-Same (Move-ClusterVirtualMachineRole Mail $first -WhatIf) ''
Assert-Failure { Move-ClusterVirtualMachineRole Mail $first -Cancel } '-Cancel excludes -Node*'
Assert-Failure { Move-ClusterVirtualMachineRole -VMId (New-Guid) } '-VMId does not work*Use -Name.'

Import-Module FailoverClusters
$errors = { Move-ClusterVirtualMachineRole Nothing }, { Move-ClusterVirtualMachineRole Mail -Cancel } | ForEach-Object {
    try { & $_ } catch [Microsoft.FailoverClusters.PowerShell.ClusterCmdletException] { $_.FullyQualifiedErrorId.Split(',')[0], $_.Exception.NativeErrorCode }
}
Assert-Same $errors 'ClusterObjectNotFound 5013 Move-ClusterVirtualMachineRole 5023'
Assert-Same (Get-ClusterGroup Mail).OwnerNode $third
$group | Remove-ClusterGroup -RemoveResources -Force
