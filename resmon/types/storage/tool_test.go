//go:build system || long

package storage

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"clusd/internal/testkit/tooltest"
	"clusd/internal/workload/tool"
	"clusd/resmon"
	"clusd/resmon/types"
)

// A tool that always fails, as virsh does without libvirtd, keeps a node out of the cluster only if
// the resource may be running there.
func TestToolFails(t *testing.T) {
	n := start(t)
	standIns(t, n.Dir, map[string]string{"lvs": "exit 5\n"})
	for _, program := range []string{"virsh", "podman"} {
		tooltest.Replace(t, "/usr/bin/"+program, n.Dir+"/programs/lvs")
	}
	for i, c := range []struct {
		kind       string
		properties types.Properties
		shows      []string // final arguments of a process that shows the resource running
	}{
		{"Virtual Machine", types.Properties{"Domain": "clusd,1"}, []string{"-name", "guest=clusd,,1,debug-threads=on"}},
		{"Container", types.Properties{"Name": "clusd-1", "Image": "none"}, []string{"-n", "clusd-1", "--full-attach"}},
		{"Storage Pool", types.Properties{"VolumeGroup": "clusdnone"}, nil},
	} {
		r := tooltest.Resource(i, c.kind, c.properties)
		n.Run(resmon.Check, r, resmon.Stopped)
		n.Run(resmon.Terminate, r, resmon.Stopped)
		if e := n.Run(resmon.Online, r, resmon.OnlineFailed); !e.Proved {
			t.Errorf("%+v", e)
		}
		if c.shows == nil { // the kernel is asked, whatever LVM does
			continue
		}
		user := exec.Command("sh", append([]string{"-c", "read -r x", "sh"}, c.shows...)...)
		stdin, err := user.StdinPipe()
		if err == nil {
			err = user.Start()
		}
		if err != nil {
			t.Fatal(err)
		}
		n.Run(resmon.Check, r, resmon.Active)
		stdin.Close()
		_ = user.Wait() // it has read nothing
		n.Run(resmon.Check, r, resmon.Stopped)
		if err = (tool.Marker{Program: "lvs", Resource: r.ID}).Begin(); err != nil {
			t.Fatal(err)
		}
		n.Run(resmon.Check, r, resmon.Active)
		tooltest.Shell(t, "rm %s/%s", tool.MarkerDir, r.ID) // for the end of the test, which stops it
	}
}

// A node without the program of a type cannot own its resources.
func TestUnavailable(t *testing.T) {
	for _, removed := range []bool{false, true} {
		if removed {
			tooltest.Replace(t, "/usr/bin/virsh", os.DevNull)
			tooltest.Replace(t, "/usr/bin/podman", os.DevNull)
		}
		for _, k := range Kinds() {
			missing := strings.Contains(k.Unavailable, "is not installed")
			if (k.Name == "Virtual Machine" || k.Name == "Container") && missing != removed {
				t.Errorf("%s, with its program removed (%t): %q", k.Name, removed, k.Unavailable)
			}
		}
	}
}
