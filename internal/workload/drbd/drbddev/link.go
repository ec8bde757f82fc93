package drbddev

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"clusd/internal/api/drbd"
)

// This file keeps drbd.LinkPath. From drbd-utils 9.28 on, udev names its link after the kernel's
// resource. With older versions it makes the same link as clusd.

func (d *Device) linkTarget() string { return "../../../drbd" + d.minor }

func (d *Device) makeLink(name string) error {
	link := drbd.LinkPath(name)
	if target, _ := os.Readlink(link); target == d.linkTarget() { // a missing link has no target
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(link), 0o755); err != nil {
		return err
	}
	if err := os.RemoveAll(link); err != nil {
		return err
	}
	if err := os.Symlink(d.linkTarget(), link); !errors.Is(err, fs.ErrExist) { // udev can be quicker
		return err
	}
	return nil
}

// removeLinks keeps a link from leading to the next disk that gets the minor number.
func (d *Device) removeLinks() error {
	links, _ := filepath.Glob(drbd.LinkPath("*")) // only a bad pattern is an error
	for _, link := range links {
		if target, _ := os.Readlink(link); target != d.linkTarget() { // udev may have removed it
			continue
		}
		if err := os.RemoveAll(link); err != nil {
			return err
		}
	}
	return nil
}
