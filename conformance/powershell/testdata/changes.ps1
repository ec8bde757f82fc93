# Helpers for the cases that check a change with clusctl.

# A name that is special in a shell, a command line, a wildcard, XML and HTML.
$Hostile = '--x $(id); <b>&"ü'' [1]*'

function Get-Stored { clusctl -o json @args | ConvertFrom-Json }

# Runs the commands in a script that is called with -WhatIf. They must return and change nothing,
# and the cluster must not refuse their dry runs.
function Assert-WhatIf([scriptblock] $Commands) {
    $state = { clusctl export; clusctl faultdomain export; clusctl cluster access list }
    $before = & $state
    Set-Content whatif.ps1 "[CmdletBinding(SupportsShouldProcess)] param() $Commands"
    Assert-Same (./whatif.ps1 -WhatIf 3>&1) ''
    Assert-Same (& $state) $before
}

# Returns the copies of objects that a job would receive.
filter Copy-AsJob { [Management.Automation.PSSerializer]::Deserialize([Management.Automation.PSSerializer]::Serialize($_)) }
