package probe

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"

	"clusd/internal/host/savedscript"
	"clusd/resmon/types"
)

// hazardOf returns the problem that the readiness check finds with one resource, if it is a hazard.
func hazardOf(t *testing.T, root, kind, property, value string) string {
	t.Helper()
	all := []resource{{id: "r", kind: kind, properties: types.Properties{property: value}}}
	m := newMachine(all, func(string) (types.Info, error) { return types.Info{}, nil })
	m.root = root
	o := m.obstacles(t.Context(), all, "1")["r"]
	if o.Problem != "" && (!o.Hazard || !o.Doubt) {
		t.Fatalf("%s: %+v", value, o)
	}
	return o.Problem
}

func TestInitScriptStartsAtBoot(t *testing.T) {
	root, script := t.TempDir(), &fstest.MapFile{Data: []byte("#!/bin/sh\n"), Mode: 0o755}
	files := fstest.MapFS{"etc/init.d/web": script, "etc/rc2.d/S01web": {}, "etc/init.d/quiet": script, "etc/rc2.d/K01quiet": {}}
	if err := os.CopyFS(root, files); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{"web": true, "quiet": false} {
		if got := hazardOf(t, root, "Generic Service", "ServiceName", name); strings.Contains(got, "next boot") != want {
			t.Errorf("%s: %q", name, got)
		}
	}
}

func TestApplicationRunsOutside(t *testing.T) {
	program := filepath.Join(t.TempDir(), "a-server-with-a-long-name")
	if err := os.WriteFile(program, []byte("#!/bin/sh\necho; read -r line\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	for i, env := range []string{"A=1", "CLUSD_SCOPE=1-a/r"} {
		cmd := exec.CommandContext(t.Context(), program, strconv.Itoa(i))
		cmd.Env = []string{env}
		in, errIn := cmd.StdinPipe()
		out, errOut := cmd.StdoutPipe()
		if err := errors.Join(errIn, errOut, cmd.Start()); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = errors.Join(in.Close(), cmd.Wait()) })
		if _, err := out.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
	}
	for line, want := range map[string]bool{
		program + " 0": true, "/usr/bin/env B=2 " + program + " 0": true,
		program + " 1": false, program + " 2": false, program: false,
	} {
		if got := hazardOf(t, "/", "Generic Application", "CommandLine", line); (got != "") != want {
			t.Errorf("%s: %q", line, got)
		}
	}
}

// The finding lasts until the script is edited.
func TestStopFailsWhenNothingRuns(t *testing.T) {
	root := t.TempDir()
	path := filepath.Join(root, "script")
	for _, step := range []struct {
		text   string
		result savedscript.Repetition
		want   bool
	}{
		{"a", savedscript.Untried, false},
		{"a", savedscript.Succeeded, false},
		{"a", savedscript.Failed, true},
		{"b", savedscript.Untried, false},
	} {
		if err := os.WriteFile(path, []byte("#!/bin/sh\n"+step.text), 0o755); err != nil {
			t.Fatal(err)
		}
		if step.result != savedscript.Untried {
			savedscript.New(filepath.Join(root, savedscript.Dir), "node", "id", path).SetRepetition(step.result)
		}
		if got := hazardOf(t, root, "Generic Script", "ScriptFilepath", path); (got != "") != step.want {
			t.Errorf("%+v: %q", step, got)
		}
	}
}
