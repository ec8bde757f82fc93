//go:build system || long

package witness

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"clusd/internal/testkit/need"
)

func TestSpinModel(t *testing.T) {
	need.Programs(t, "spin", "gcc")
	tests := []struct{ macros, want string }{
		{"-DDISK", ""},
		{"-DEPOCHS -DENTRIES=2", ""},
		{"-DNO_DURABLE_BOUND", "tagIsOnADisk"},
		{"-DNO_DEMOTION_RULE", "electionIsPossible"},
		{"-DEPOCHS -DENTRIES=2 -DNO_FORMAT", "forced"},
	}
	for _, tt := range tests {
		t.Run(tt.macros, func(t *testing.T) {
			out := verify(t, strings.Fields(tt.macros))
			t.Log(regexp.MustCompile(`\S+ states, stored`).FindString(out))
			violation := regexp.MustCompile(`assertion violated.*`).FindString(out)
			complete := strings.Contains(out, "errors: 0") && !strings.Contains(out, "not completed") && !strings.Contains(out, "too small")
			if complete != (tt.want == "") || !strings.Contains(violation, tt.want) {
				t.Errorf("want the violation %q, got:\n%s", tt.want, out)
			}
		})
	}
}

// verify builds and runs Spin's verifier, and returns its report.
func verify(t *testing.T, macros []string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata")); err != nil {
		t.Fatal(err)
	}
	var out []byte
	for _, args := range [][]string{
		append(append([]string{"spin"}, macros...), "-a", "raft.pml"),
		{"gcc", "-w", "-O1", "-DSAFETY", "-DNOREDUCE", "-o", "pan", "pan.c"},
		{filepath.Join(dir, "pan"), "-n", "-E", "-m100000"},
	} {
		cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
		cmd.Dir = dir
		var err error
		if out, err = cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", args[0], err, out)
		}
	}
	return string(out)
}
