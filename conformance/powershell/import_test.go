//go:build system || long

package powershell

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The sources compile without a warning, in the C# of PowerShell 7.5.
func TestNoWarnings(t *testing.T) {
	mustOutput(t, pwsh(t, exec.Command, `Add-Type -LiteralPath (Get-ChildItem ../../powershell/Clusd -Recurse -Filter *.cs).FullName `+
		`-CompilerOptions '-nullable:enable', '-langversion:13', '-warnaserror'`))
}

// The assembly is compiled once, and never loaded from a place that another user can change.
func TestCache(t *testing.T) {
	cache := filepath.Join(t.TempDir(), "a cache")
	// load returns the file of the assembly, or "" if it is in memory.
	load := func() string {
		t.Helper()
		return mustOutput(t, pwsh(t, exec.Command, `$WhatIfPreference = $true
			Import-Module FailoverClusters
			(Get-Command Get-Cluster).ImplementingType.Assembly.Location`, "XDG_CACHE_HOME="+cache))
	}
	file := load()
	if !strings.HasPrefix(file, cache) {
		t.Fatalf("the assembly is at %q", file)
	}
	first, err := os.Stat(file)
	must(t, err)
	equal(t, load(), file)
	if second, _ := os.Stat(file); !os.SameFile(first, second) {
		t.Error("the second import has compiled again")
	}

	must(t, os.Chmod(cache, 0o777))
	equal(t, load(), "")
	must(t, os.Chmod(cache, 0o700))

	const nobody = 65534
	must(t, os.Chown(filepath.Dir(file), nobody, nobody))
	equal(t, load(), "")
	must(t, os.Chown(filepath.Dir(file), 0, 0))

	must(t, os.Truncate(file, 100))
	equal(t, load(), "")
	if _, err = os.Stat(file); err == nil {
		t.Error("the damaged assembly is still there")
	}

	cache += " [1]" // Add-Type cannot write there
	equal(t, load(), "")
}

// The other types come from a file, as Microsoft's do. The first import compiles, and the second does not.
func TestOtherTypesLoaded(t *testing.T) {
	env := []string{"OTHER=" + filepath.Join(t.TempDir(), "Other.dll"), "XDG_CACHE_HOME=" + t.TempDir()}
	mustOutput(t, pwsh(t, exec.Command,
		`Add-Type 'namespace Microsoft.FailoverClusters.PowerShell { public class Cluster { } }' -OutputAssembly $env:OTHER`, env...))
	for range 2 {
		mustOutput(t, pwsh(t, exec.Command, `
			Add-Type -LiteralPath $env:OTHER
			Assert-Like (Import-Module Clusd 3>&1) "Microsoft's cluster types are already loaded*"
			$null = Get-Command Get-Cluster -Module Clusd`, env...))
	}
}

func TestBrokenClusctl(t *testing.T) {
	mustOutput(t, pwsh(t, exec.Command, `
		$env:CLUSCTL_PATH = '/nonexistent'
		Assert-Failure { Get-Cluster } 'clusctl does not start*'
		$env:CLUSCTL_PATH = '/bin/false'
		Assert-Failure { Get-Cluster } 'clusctl has ended without an answer*'`))
}

// Parallel runspaces load the module by themselves, and both names offer all cmdlets.
func TestAutomaticImport(t *testing.T) {
	mustOutput(t, pwsh(t, exec.Command, `
		$types = 1..5 | ForEach-Object -Parallel { (Get-Command Get-Cluster).ImplementingType }
		Assert-Same $types.Where({ $_ -eq $types[0] }).Count 5
		Assert-Like (Get-Help Get-Cluster).Synopsis 'Gets the cluster*'
		Assert-Same $env:COMPUTERNAME (hostname).Split('.')[0]
		$all = $types[0].Assembly.GetTypes().Where({ $_.IsDefined([Management.Automation.CmdletAttribute], $false) })
		foreach ($name in 'Clusd', 'FailoverClusters') {
			Import-Module $name -Force
			Assert-Same (Get-Command -Module $name -ListImported).Count $all.Count
		}`,
		"XDG_CACHE_HOME="+t.TempDir()))
}
