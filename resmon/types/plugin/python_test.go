//go:build system || long

package plugin

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"clusd/internal/testkit/need"
	"clusd/resmon"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// A type in another language needs only the protocol: testdata/flag.py uses the code that protoc
// and gRPC generate from type.proto.
func TestPython(t *testing.T) {
	need.Programs(t, "protoc", "/usr/bin/python3")
	dir := t.TempDir()
	protoc := exec.Command("protoc", "-I", "../..", "--python_out", dir, "pb/type.proto", "pb/host.proto")
	if out, err := protoc.CombinedOutput(); err != nil {
		t.Fatalf("protoc: %v\n%s", err, out)
	}
	text, err := os.ReadFile("testdata/flag.py")
	program, flag := filepath.Join(dir, "flag.py"), filepath.Join(dir, "flag")
	if err = errors.Join(err, os.WriteFile(program, []byte(strings.Replace(string(text), "@STUBS@", dir, 1)), 0o600)); err != nil {
		t.Fatal(err)
	}
	install(t, "flag", `exec /usr/bin/python3 `+program+` "$@"`, 0o755)
	r, err := registry()
	if err != nil {
		t.Fatal(err)
	}
	n := typetest.Start(t, r)
	f := beacon("f1", flag)
	f.Type, f.Properties = "Python Flag", types.Properties{"Path": flag}
	n.Run(resmon.Check, f, resmon.Stopped)
	n.Run(resmon.Online, f, resmon.Onlined)
	n.Wait("what it says", func(e resmon.Event) bool { return e.Kind == resmon.StatusText && e.Text == "hoisted by Python" })
	n.Run(resmon.Check, f, resmon.Active)
	if err := os.Remove(flag); err != nil {
		t.Fatal(err)
	}
	if e := n.Failure(f); !strings.Contains(e.Reason, "the flag is gone") {
		t.Errorf("%+v", e)
	}
	n.Run(resmon.Online, f, resmon.Onlined)
	n.Run(resmon.Offline, f, resmon.Stopped)
	if _, err := os.Stat(flag); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the flag is left: %v", err)
	}
}
