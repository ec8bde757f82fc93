# Prints the cmdlets of the module as JSON, in the terms of parameters.tsv.
Import-Module Clusd
$common = [System.Management.Automation.Cmdlet]::CommonParameters

function Get-Facts($Parameter, $Help) {
    $uses = @($Parameter.ParameterSets.Values)
    $position = @($uses.Position | Where-Object { $_ -ge 0 })
    $pipeline = @(
        if ($uses.ValueFromPipeline -contains $true) { 'ByValue' }
        if ($uses.ValueFromPipelineByPropertyName -contains $true) { 'ByPropertyName' }
        if ($uses.ValueFromRemainingArguments -contains $true) { 'Remaining' }
    )
    @{
        type      = $Parameter.ParameterType.Name
        position  = if ($position.Count) { "$($position[0])" } else { 'named' }
        aliases   = if ($Parameter.Aliases.Count) { $Parameter.Aliases -join ',' } else { '-' }
        mandatory = "$($uses.IsMandatory -contains $true)"
        pipeline  = if ($pipeline) { $pipeline -join ',' } else { '-' }
        help      = "$($Help.parameters.parameter.Where({ $_.name -eq $Parameter.Name }).description.Text)"
    }
}

$cmdlets = @{}
foreach ($command in (Get-Module Clusd).ExportedCmdlets.Values) {
    $help = Get-Help $command.Name
    $parameters = @{}
    foreach ($parameter in $command.Parameters.Values | Where-Object Name -NotIn $common) {
        $parameters[$parameter.Name] = Get-Facts $parameter $help
    }
    $cmdlets[$command.Name] = @{ synopsis = "$($help.Synopsis)".Trim(); examples = @($help.examples.example | Where-Object code).Count; parameters = $parameters }
}
ConvertTo-Json -Depth 5 $cmdlets
