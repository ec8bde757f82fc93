//go:build system || long

package storage

import (
	"path/filepath"
	"testing"
	"time"

	"clusd/internal/testkit/tooltest"
	"clusd/resmon"
	"clusd/resmon/types"
)

func TestDiskFull(t *testing.T) {
	n := start(t)
	point := filepath.Join(n.Dir, "mnt")
	r := tooltest.Resource(1, "Physical Disk", types.Properties{"Device": tooltest.Image(t, n, "ext4"), "MountPoint": point})
	r.LooksAlive = 50 * time.Millisecond
	if e := n.Run(resmon.Online, r, resmon.Onlined); e.Facts != nil && len(e.Facts.Troubles) > 0 {
		t.Errorf("an empty disk has %+v", e.Facts.Troubles)
	}
	tooltest.Shell(t, "! cat /dev/zero >%s/large", point)
	n.AwaitTrouble(types.InDanger, "space")
	tooltest.Shell(t, "rm %s/large", point)
	n.AwaitNoTrouble()
	n.Run(resmon.Check, r, resmon.Active)
}
