package types

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"

	"clusd/internal/host/cgroups"
)

// cgroup is the directory of a unit's control group, or "" if it has none.
type cgroup string

func unitCgroup(controlGroup any) cgroup {
	if path, _ := controlGroup.(string); path != "" {
		for _, root := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified", "/sys/fs/cgroup/systemd"} { // v2, hybrid, v1
			if _, err := os.Stat(filepath.Join(root, "cgroup.procs")); err == nil {
				return cgroup(filepath.Join(root, path))
			}
		}
	}
	return ""
}

func (u *unit) cgroup(ctx context.Context, conn *dbus.Conn) (cgroup, error) {
	p, err := conn.GetServicePropertyContext(ctx, u.name, "ControlGroup")
	if err != nil {
		return "", fmt.Errorf("find the control group of %s: %w", u.name, err)
	}
	return unitCgroup(p.Value.Value()), nil
}

// processes lists the processes in the control group and below it.
func (c cgroup) processes() (pids []int) {
	_ = filepath.WalkDir(string(c), func(dir string, entry fs.DirEntry, gone error) error {
		if gone == nil && entry.IsDir() {
			pids = append(pids, readPIDs(filepath.Join(dir, "cgroup.procs"))...)
		}
		return nil
	})
	return pids
}

// populated reports whether the control group or one below it has a process.
func (c cgroup) populated() (bool, error) {
	if c == "" {
		return false, nil
	}
	populated, err := cgroups.PopulatedAfterExits(string(c), func() ([]int, error) { return c.processes(), nil })
	if cgroups.Gone(err) { // removed, or cgroup v1
		return len(c.processes()) > 0, nil
	}
	return populated, err
}

func (c cgroup) has(file, text string) bool {
	b, _ := os.ReadFile(filepath.Join(string(c), file))
	return c != "" && strings.Contains(string(b), text)
}

func (c cgroup) write(file, text string) error {
	f, err := os.OpenFile(filepath.Join(string(c), file), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}

func (c cgroup) await(ctx context.Context, event string) error {
	for began := time.Now(); !c.has("cgroup.events", event); {
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait for %q in %s: %w", event, c, ctx.Err())
		case <-time.After(Pause(time.Since(began))):
		}
	}
	return nil
}
