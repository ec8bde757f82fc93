//go:build system || long

package yamltext

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"clusd/internal/testkit/need"
)

// PyYAML implements YAML 1.1, which has the most implicit types.
func TestMarshalForPyYAML(t *testing.T) {
	const python = "/usr/bin/python3" // the one that sees Debian's python3-yaml
	need.Programs(t, python)
	out, err := Marshal(awkward)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(python, "-c", "import sys, yaml\nfor s in yaml.safe_load(sys.stdin.buffer): print(s.encode().hex())")
	cmd.Stdin = strings.NewReader(string(out))
	got, err := cmd.CombinedOutput()
	want := ""
	for _, s := range awkward {
		want += fmt.Sprintf("%x\n", s)
	}
	if err != nil || string(got) != want {
		t.Errorf("%v\ngot\n%s\nwant\n%s", err, got, want)
	}
}
