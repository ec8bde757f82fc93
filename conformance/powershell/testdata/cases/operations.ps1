# Starts, drains and removals behave as Microsoft's pages say.
$first, $second, $third = Get-ClusterNode
$group = Add-TestGroup Shop a, b, web
$null = Set-ClusterResourceDependency web '[a] or [b]'
$group | Set-ClusterOwnerNode $second, $first
Assert-Same ($group | Get-ClusterOwnerNode).OwnerNodes $second, $first
Assert-Same ($group | Start-ClusterGroup -ChooseBestNode -IgnoreLocked -IgnoreAffinityRule -Reason test).OwnerNode $second

Assert-Same (Suspend-ClusterNode $second -Drain -TargetNode $third -Wait -AvoidPlacement -WarningAction Ignore).DrainStatus Completed
Assert-Same (Get-ClusterGroup Shop | ForEach-Object { $_.State, $_.OwnerNode }) 'Online', $third
Assert-Same (Get-ClusterNode | Resume-ClusterNode -Failback 1).State 'Up Up Up'
Wait-Until { $second | Get-ClusterGroup | Where-Object { $_.Name -eq 'Shop' -and $_.State -eq 'Online' } }

# A drain that fails at once is an error even without -Wait. After a forced one, why names the cause.
$null = $second | Get-ClusterGroup | Where-Object Name -NE Shop | Move-ClusterGroup
Set-ClusterOwnerNode -Resource web $second
Assert-Failure { Suspend-ClusterNode $second -Drain } '*has failed*"Shop"*'
Assert-Same (Get-ClusterGroup Shop).State Online
Assert-Like (Suspend-ClusterNode $second -ForceDrain -Wait 3>&1) '*"Shop" stops*'
Assert-Like (clusctl why Shop) '*is not a possible owner of web*'
Set-ClusterOwnerNode -Resource web $first $second $third
$null = Start-ClusterGroup Shop
$null = Resume-ClusterNode $second

# Removing an alternative leaves its dependent running. Removing the last provider stops it.
Remove-ClusterResource a -Force
Assert-Same ((Get-ClusterResource web).State, (Get-ClusterResourceDependency web).DependencyExpression) 'Online ([b])'
Remove-ClusterResource b -Force
Assert-Same ($group | Get-ClusterResource | ForEach-Object { $_.Name, $_.State, $_.PersistentState }) 'web Offline 0'

# A resource that cannot be deleted is not stopped.
Assert-Failure { Remove-ClusterResource 'Cluster Name' -Force } '*core resource*'
Assert-Same (Get-ClusterResource 'Cluster Name').State Online

# A start or move that fails returns, although the cluster tries again later.
$web = Get-ClusterResource web
$web | Set-ClusterParameter CommandLine /bin/false
Assert-Failure { Start-ClusterGroup Shop } '*has failed*'
Assert-Failure { Move-ClusterGroup Shop } '*has failed*'
$web.RetryPeriodOnFailure = $web.RestartPeriod = 60000
$null = Stop-ClusterGroup Shop -IgnoreLocked
Assert-Failure { Start-ClusterResource web } '*has failed*'
$web | Remove-ClusterResource -Force
Assert-Like ($group | Start-ClusterGroup 3>&1) '*has no resources* Shop'
$group | Remove-ClusterGroup -Force

Assert-Same (Get-Cluster (Get-Cluster) -Domain ((Get-Cluster).Domain -replace '^$', 'example.com')).Id (Get-Cluster).Id
