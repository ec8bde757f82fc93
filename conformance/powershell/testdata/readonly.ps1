# Test-Clusd.ps1 -ReadOnly.
using namespace System.Management.Automation.Language

$tokens = $null
$tree = [Parser]::ParseFile($env:SCRIPT, [ref] $tokens, [ref] $null)

# Windows PowerShell 5.1 lacks these operators.
Assert-Same ($tokens | Where-Object Kind -in 'QuestionMark', 'QuestionQuestion', 'QuestionQuestionEquals', 'QuestionDot', 'QuestionLBracket', 'AndAnd', 'OrOr') ''

# Returns the rows of the table, after a run that must end with the given code.
function Invoke-Checklist([int] $Code, [hashtable] $Options) {
    Set-Content table.md ''
    $global:printed = & $env:SCRIPT -Path table.md @Options 6>&1 3>&1 | Out-String
    if ($LASTEXITCODE -ne $Code) { throw "the exit code is $LASTEXITCODE, want ${Code}:`n$printed" }
    @(Get-Content table.md) -match '^\| \w+-'
}

# The node audits each change, and each request that it denies.
function Get-Audit { @(Get-Content $env:NODE_LOG) -match ' call .*sub=audit' }
function Get-State { clusctl export; clusctl faultdomain export; clusctl cluster access list; Get-Audit }

$options = @{ Cluster = $env:CLUSCTL_HOST; ReadOnly = $true }
$rows = Invoke-Checklist 0 $options
Assert-Same ($rows -notmatch '\| pass \|') '| Get-ClusterGroupSetDependency | skip | needs a group set |'

$null = Add-TestGroup 'A [canary]' 'A [canary] resource'
$null = New-ClusterGroupSet canary -Group 'A [canary]'
Assert-Like (Get-Audit) '*canary*'
$before = Get-State
$rows = Invoke-Checklist 0 $options
Assert-Same (Get-State) $before
Assert-Same "$($rows.Count) $(($rows -match '^\| Get-\w+ \| pass \|').Count)" '20 20'

# The console has the messages of failures, and the table has no name.
function Get-ClusterQuorum { throw [ComponentModel.Win32Exception]::new(5007, 'canary') }
function Get-ClusterGroupSet { throw 'canary' }
$rows = Invoke-Checklist 1 $options
Assert-Like $printed '*FAIL  Get-ClusterQuorum*canary*'
Assert-Same ($rows -match 'FAIL') '| Get-ClusterQuorum | FAIL | Win32Exception 0x138f | | Get-ClusterGroupSet | FAIL | RuntimeException 0x80131501 |'
Assert-Same (@(Get-Content table.md) -match "canary|NODE1|$env:CLUSCTL_HOST") ''

Assert-Same (Invoke-Checklist 2 ($options + @{ Destroy = $true })) ''
Assert-Like $printed '*cannot be given with -Destroy*'
Assert-Same (Invoke-Checklist 2 @{ Cluster = $env:CLUSCTL_HOST }) ''
Assert-Same (Get-State) $before
