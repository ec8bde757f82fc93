# A pipeline costs a few calls of one clusctl, however many objects it has.
$count = 200
@('groups:'; foreach ($i in 1..$count) { "- {name: Many$i, resources: [{name: many$i, type: Generic Application}]}" }) | clusctl apply --yes -f -
Set-Content spy '#!/bin/sh', "echo start >> '$PWD/starts'", "tee -a '$PWD/calls' | clusctl `"`$@`""
chmod +x spy
$env:CLUSCTL_PATH = "$PWD/spy"
$name = (Get-Cluster).Name

foreach ($pipeline in
    { Get-ClusterGroup | Where-Object GroupType -EQ Unknown },
    { Get-ClusterGroup Many* | Get-ClusterResource },
    { (Get-ClusterGroup Many* -Cluster $name).Priority },
    { Get-ClusterResource many* | ConvertTo-Csv -NoHeader },
    { Get-ClusterResource | Where-Object { $_.OwnerGroup.GroupType -eq 'Unknown' -and $_.OwnerNode.State -eq 'Up' } },
    { Get-ClusterResource many* | Get-ClusterGroup | Get-ClusterOwnerNode },
    { Get-ClusterResource many* | Get-ClusterParameter CommandLine },
    { Get-ClusterResource many* | Get-ClusterResourceDependency }) {
    Clear-Content calls
    Assert-Same (& $pipeline).Count $count
    # On a slow machine the cache expires a few times.
    $calls = @(Get-Content calls).Count
    if ($calls -lt 1 -or $calls -gt $count / 2) { throw "$pipeline took $calls calls" }
}

# A change within a pipeline is seen by its next step.
Assert-Same (Get-ClusterGroup Many1? | ForEach-Object { $_.Description = 'new'; $_ } | Get-ClusterGroup).Description (@('new') * 10)
Get-ClusterGroup Many* | Remove-ClusterGroup -RemoveResources -Force
Assert-Same (Get-Content starts) start
