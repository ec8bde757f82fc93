. "$PSScriptRoot/Import-Cmdlets.ps1"
