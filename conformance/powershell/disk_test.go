//go:build system || long

package powershell

import (
	"fmt"
	"os"
	"os/exec"
	"testing"

	"clusd/internal/testkit/storetest"
)

// rawDisk shows all machines an empty loop device of 64 MiB, and returns its link in
// /dev/disk/by-id. A machine loses the link when it boots.
func (l *lab) rawDisk(t *testing.T, name string) (link string) {
	t.Helper()
	return l.showDisk(t, storetest.Disk(t).Address, name)
}

// sharedDisk is rawDisk with a file system that has the given label. Get-ClusterAvailableDisk lists it.
func (l *lab) sharedDisk(t *testing.T, label string) {
	t.Helper()
	disk := storetest.Disk(t).Address
	mustOutput(t, exec.Command("mkfs.ext4", "-q", "-L", label, disk))
	l.showDisk(t, disk, label)
}

func (l *lab) showDisk(t *testing.T, disk, name string) (link string) {
	t.Helper()
	device, err := os.Readlink(disk)
	must(t, err)
	link = "/dev/disk/by-id/wwn-" + name
	for _, m := range l.machines.Hosts {
		m.Must(t, fmt.Sprintf("mkdir -p /dev/disk/by-id; ln -s %s %s", device, link))
	}
	return link
}
