//go:build system || long

package powershell

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"clusd/conformance/nodes"
)

func TestMain(m *testing.M) {
	syscall.Umask(0o022) // the module keeps no cache below a directory that a group can write to
	os.Exit(nodes.Main(m))
}

// place makes the commands of one machine.
type place func(name string, args ...string) *exec.Cmd

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

// inRepository returns the absolute form of a path that starts at the top of the repository.
func inRepository(tb testing.TB, path string) string {
	tb.Helper()
	path, err := filepath.Abs(filepath.Join("../..", path))
	must(tb, err)
	return path
}

// pwsh returns a command that runs a script, which any error ends. PowerShell finds the modules of
// the repository by itself, as it finds installed ones.
func pwsh(tb testing.TB, at place, script string, env ...string) *exec.Cmd {
	tb.Helper()
	program := inRepository(tb, ".cache/powershell/bin/pwsh")
	if _, err := os.Stat(program); err != nil {
		tb.Fatalf("needs %s, which `make pwsh` installs with micromamba", program)
	}
	cmd := at(program, "-NoProfile", "-NonInteractive", "-Command", ". $env:ASSERT\n"+script)
	home := filepath.Join(nodes.Dir(), "pwsh")
	cmd.Env = append(cmd.Environ(), "PSModulePath="+inRepository(tb, "powershell"),
		"POWERSHELL_TELEMETRY_OPTOUT=1", "POWERSHELL_UPDATECHECK=Off", "DOTNET_EnableDiagnostics=0", "NO_COLOR=1",
		"XDG_CACHE_HOME="+home, "XDG_DATA_HOME="+home, "ASSERT="+inRepository(tb, "conformance/powershell/testdata/assert.ps1"))
	cmd.Env = append(cmd.Env, env...)
	return cmd
}

// output runs a command and returns its standard output. An error has all that it printed.
func output(cmd *exec.Cmd) (string, error) {
	var out, complaints strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &complaints
	if err := cmd.Run(); err != nil {
		return out.String(), fmt.Errorf("%s: %w\n%s%s", cmd.Args[len(cmd.Args)-1], err, &out, &complaints)
	}
	return strings.TrimSpace(out.String()), nil
}

func mustOutput(tb testing.TB, cmd *exec.Cmd) string {
	tb.Helper()
	out, err := output(cmd)
	must(tb, err)
	return out
}
