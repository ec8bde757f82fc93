//go:build long

package resmon

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"clusd/internal/testkit/need"
)

func TestOutOfMemory(t *testing.T) {
	need.Root(t, "to create cgroups")
	limited := fmt.Sprintf("/sys/fs/cgroup/memory/clusd-test-%d", os.Getpid())
	need.Kernel(t, "the memory controller of cgroup v1", os.Mkdir(limited, 0o755))
	t.Cleanup(func() { os.Remove(limited) })
	for name, value := range map[string]string{"limit_in_bytes": "16M", "swappiness": "0"} {
		if err := os.WriteFile(limited+"/memory."+name, []byte(value), 0); err != nil {
			t.Fatal(err)
		}
	}
	n := newNode(t, nil)
	const hog = "dd if=/dev/zero of=/dev/null bs=64M count=1"
	for _, c := range [][2]string{
		{"exec " + hog, "was killed by SIGKILL: out of memory"},
		{"exec 2>&-; " + hog + "; exit $?", "exit status 137: out of memory"},
		{"kill -KILL $$", "was killed by SIGKILL"},
	} {
		if got := n.failure(shellApp("echo $$ >" + limited + "/cgroup.procs; " + c[0])); !strings.HasSuffix(got, c[1]) {
			t.Errorf("%s: reason %q, want %q", c[0], got, c[1])
		}
	}
}
