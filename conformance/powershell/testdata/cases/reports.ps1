# Test-Cluster, the log and the functional level.
Assert-Same ((Test-Cluster -List).Category | Get-Unique) 'Cluster Configuration Inventory Network Storage System Configuration'
$report = Test-Cluster -Include Network, 'List System Drivers' -Ignore 'Validate Names' -ReportName 'a [1]' -WarningVariable warned 3>$null
Assert-Same $report.Name 'a [1].htm'
Assert-Like $warned '*no test "List System Drivers"*'
$page = $report | Get-Content -Raw
Assert-Same ('Network paths', 'Name resolution', 'Database disk' | Where-Object { $page.Contains($_) }) 'Network paths'

function Get-FirstTime { [datetime]::ParseExact(($input | Get-Content -First 1).Substring(19, 19), 'yyyy/MM/dd-HH:mm:ss', [cultureinfo] '') }
$node = (Get-ClusterNode)[0]
$env:TZ = 'Asia/Tokyo'
Assert-Same ((Get-ClusterLog $node -UseLocalTime | Get-FirstTime) - (Get-ClusterLog $node | Get-FirstTime)).TotalHours 9
Assert-Same (Get-Cluster | Get-ClusterLog -Destination logs -TimeSpan 5).Count 3

Assert-Same (Set-ClusterLog -Level 2).ClusterLogLevel 2
Assert-Same (Set-ClusterLog -Level 3).ClusterLogLevel 3
Assert-Same (Get-Cluster).ClusterFunctionalLevel (Update-ClusterFunctionalLevel).ClusterFunctionalLevel
