package storage

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/host/blockdev"
	"clusd/internal/host/hungdisk"
	"clusd/internal/host/mounts"
)

// This file gives up a block device that hangs, and stops a disk on such a device.

// GiveUp cuts off the users of a device that hangs. It then records that neither its mounts nor the
// killed processes of some resources keep a stop waiting. It fails if the kernel could still serve
// from the device.
func GiveUp(device string, resources []string) error {
	if len(stack(device)) > 1 {
		return fmt.Errorf("%s is in use by %s", device, Users(device))
	}
	if err := CutOff(device); err != nil {
		return err
	}
	all, err := mountsOf("self", []string{device})
	if err != nil {
		return err
	}
	for _, m := range all {
		if err = briefly(func() error { return checkShutDown(m) }); err != nil {
			return err
		}
	}
	return hungdisk.GiveUp(device, resources)
}

func checkShutDown(m mounts.Mount) error {
	if !isShutDown(m) {
		return fmt.Errorf("the file system at %s cannot be shut down", m.Point)
	}
	return nil
}

// briefly returns the result of a call that may hang in the kernel, or an error after shutdownWait.
func briefly(call func() error) error {
	ctx, cancel := context.WithTimeout(context.Background(), shutdownWait)
	defer cancel()
	return new(inquiry).ask(ctx, "the file system", call)
}

// releaseNFS makes the NFS server close its files on a device that is in no mount table. It would
// keep those of an absent client for a day.
func releaseNFS(device string) {
	_ = briefly(func() error { // the caller repeats it while the device is in use
		expire(mounts.Mount{Device: blockdev.Number(device)})
		return nil
	})
}

// givenUp reports whether the device of a mount was given up.
func givenUp(m mounts.Mount) bool { return filepath.IsAbs(m.Source) && hungdisk.GivenUp(m.Source) }

var errGivenUp = errors.New("its device was given up")

// unlessGivenUp returns the result of a call that waits for the device of a mount. It stops waiting
// when that device is given up.
func unlessGivenUp(m mounts.Mount, call func() error) error {
	result := make(chan error, 1)
	go func() { result <- call() }()
	for {
		select {
		case err := <-result:
			return err
		case <-time.After(unmountMaxWait):
		}
		if givenUp(m) {
			return errGivenUp
		}
	}
}

// detachGivenUp takes the mounts of devices that were given up out of the mount table, and reports
// whether there were any. The kernel ends each when its last user has exited.
func detachGivenUp(all []mounts.Mount) (found bool) {
	for _, m := range slices.Backward(all) {
		if !givenUp(m) {
			continue
		}
		found = true
		_ = briefly(func() error { // this needs the mount point
			unlock(m)
			return nil
		})
		_ = briefly(func() error { return unix.Unmount(m.Point, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW) }) // the mount table decides
	}
	return found
}
