# What DSC resources and public scripts for patching, monitoring and reports rely on.
Import-Module FailoverClusters -Cmdlet Get-*
Import-Module FailoverClusters -Force
Assert-Same $env:COMPUTERNAME ([Environment]::MachineName)

$group = Add-TestGroup Idioms till | Start-ClusterGroup
$owner = $group | Select-Object -ExpandProperty OwnerNode | Select-Object -ExpandProperty Name
try {
    # A group may be moved to the node that has it.
    Assert-Same ($group | Move-ClusterGroup -Node $owner).State Online

    # An object stands for its name, on either side of an operator.
    $till = Get-ClusterResource | Where-Object { 'Generic Application' -eq $_.ResourceType -and $_.OwnerGroup -like 'Idio*' }
    Assert-Same $(switch ($till.ResourceType) { 'Generic Application' { $till.Name } }) till
    $till.Name = 'counter'
    $till.Update()
    Assert-Same ($group | Get-ClusterResource) counter

    # A report gets copies from a remote session.
    $copy = Get-ClusterQuorum | Select-Object * | ConvertTo-CliXml -Depth 1 | ConvertFrom-CliXml
    Assert-Same ($copy.Cluster, $copy.QuorumType) ((Get-Cluster), 'Majority')

    # A patching script must not go on to the reboot after a drain that has failed.
    $till | Set-ClusterOwnerNode $owner
    Set-Content patch.ps1 '$ErrorActionPreference = "Stop"; try { $null = Suspend-ClusterNode $args[0] -Drain -Wait; "reboot" } catch { "abort" }'
    $global:ErrorActionPreference = 'Continue'
    $outcome = ./patch.ps1 $owner
    $global:ErrorActionPreference = 'Stop'
    Assert-Same ($outcome, (Get-ClusterGroup Idioms).State) 'abort Online'
} finally {
    $null = Resume-ClusterNode $owner
    $group | Remove-ClusterGroup -RemoveResources -Force
}
