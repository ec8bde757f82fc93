package types

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"
	"golang.org/x/sys/unix"

	"clusd/internal/host/grace"
	"clusd/internal/host/mounts"
)

// isMounted reports whether a mount unit is mounted, or may be soon. The kernel's table decides,
// because systemd reads it with a delay.
func (p unitProperties) isMounted() bool {
	_, mounted, unknown := mounts.At(property[string](p, "Where"))
	return !p.idle() || mounted || unknown != nil
}

// unmount unmounts the parts that are mounts, the innermost first.
func (s *wholeService) unmount(ctx context.Context, l *layout, forced bool) error {
	for _, name := range slices.Backward(slices.Sorted(slices.Values(l.mounts))) {
		err := withSystemd(ctx, func(conn *dbus.Conn) error { return unmountUnit(ctx, conn, name, forced) })
		if err != nil {
			return err
		}
	}
	s.forgetRun()
	return nil
}

// unmountUnit has systemd unmount a file system. With forced, it kills the processes that keep it
// busy, and unmounts what covers it.
func unmountUnit(ctx context.Context, conn *dbus.Conn, name string, forced bool) error {
	for began := time.Now(); ; {
		p, err := readUnit(ctx, conn, name)
		if err != nil || !p.isMounted() {
			return err
		}
		switch {
		case !forced:
			if err = job(ctx, conn, "stop", name, stop(conn)); err != nil {
				return fmt.Errorf("%w; see journalctl -u '%s'", err, name)
			}
		case !p.is("ActiveState", "deactivating"):
			freeMount(property[string](p, "Where"))
			if err = stopAtOnce(ctx, conn, name); err != nil && p.is("LoadState", "loaded") {
				return err
			}
		}
		if err = pauseForSystemd(ctx, began); err != nil {
			return fmt.Errorf("%s is still mounted: %w", property[string](p, "Where"), err)
		}
	}
}

// freeMount kills the users of a mount point and of the mounts below it, and unmounts the latter.
func freeMount(point string) {
	all, _ := mounts.Of("self") // the unmount then fails, and is repeated
	busy := slices.DeleteFunc(all, func(m mounts.Mount) bool { return !strings.HasPrefix(m.Point+"/", point+"/") })
	grace.Kill(mounts.UsersOf(busy))
	for _, m := range slices.Backward(busy) {
		if m.Point != point {
			_ = unix.Unmount(m.Point, unix.UMOUNT_NOFOLLOW) // the next round repeats it
		}
	}
}

// sharedFileSystems may be mounted on several nodes at once, or belong to one node.
var sharedFileSystems = []string{"nfs", "nfs4", "cifs", "smb3", "ceph", "glusterfs", "gfs2", "ocfs2", "lustre", "virtiofs", "9p"}

// noteSharedMounts reports a mount that a start makes and a stop leaves.
func (s *wholeService) noteSharedMounts(ctx context.Context, conn *dbus.Conn, l *layout) {
	var trouble Trouble
	for _, name := range slices.Sorted(maps.Keys(l.SharedMounts)) {
		p, err := readUnit(ctx, conn, name)
		if err != nil || p.is("Type", sharedFileSystems...) || strings.HasPrefix(property[string](p, "Type"), "fuse") {
			continue
		}
		trouble = Trouble{
			Kind: InDanger,
			Text: fmt.Sprintf("%s mounts %s, and a move leaves that mounted, because %s needs it too",
				l.Main, property[string](p, "Where"), l.SharedMounts[name]),
			Advice: "on a shared disk, mount it with a Physical Disk in the group; on a local disk, mount it at boot",
		}
		break
	}
	SetTrouble(s.env, "shared mount", trouble)
}
