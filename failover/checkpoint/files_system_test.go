//go:build system || long

package checkpoint

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"clusd/clusdb/registry"
	"clusd/internal/testkit/need"
	"clusd/resmon"
)

func TestRestoreForOtherUser(t *testing.T) {
	need.Root(t, "to give files to another user")
	testRestore(t, 1234, 1234)
}

// The kernel stores labels without SELinux too. No policy is enforced here.
func TestLabelsWithoutPolicy(t *testing.T) {
	need.Root(t, "to set labels")
	const label = "system_u:object_r:httpd_config_t:s0\x00"
	n := newNode(t)
	check := func(contents string) {
		t.Helper()
		n.do(resmon.Online)
		if f := take(t, n.file)[0]; f.label != label || string(f.Data) != contents {
			t.Fatalf("the file has %q and the label %q", f.Data, f.label)
		}
		n.do(resmon.Offline)
	}
	n.name(n.file)
	n.write("first")
	n.do(resmon.Online)
	n.must(unix.Setxattr(n.file, labelAttribute, []byte(label), 0))
	n.do(resmon.Offline)
	n.must(os.Remove(n.file))
	check("first")

	unlabelled := contents{path: n.file, files: []file{{Name: ".", Mode: 0o640, Data: []byte("second")}}}
	n.edit(func(tx *registry.Tx) error { return write(tx, id, 7, []contents{unlabelled}, 7) })
	check("second")
}
