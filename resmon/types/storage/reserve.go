package storage

import (
	"errors"
	"fmt"
	"hash/fnv"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"

	"clusd/internal/host/blockdev"
	"clusd/resmon/types"
)

// The kernel's interface to persistent reservations (linux/pr.h), for both SCSI-3 and NVMe.
const (
	prRegister = 1<<30 | 24<<16 | 'p'<<8 | 200
	prReserve  = 1<<30 | 16<<16 | 'p'<<8 | 201
	prRelease  = 1<<30 | 16<<16 | 'p'<<8 | 202
	prClear    = 1<<30 | 16<<16 | 'p'<<8 | 205

	prIgnoreKey            = 1
	writeExclusiveRegister = 3 // only registrants may write
)

type prRegistration struct {
	old, new   uint64
	flags, pad uint32
}

type prReservation struct {
	key         uint64
	kind, flags uint32
}

// errReserved reports a reservation conflict.
var errReserved = errors.New("another node holds the reservation")

// reservation is a node's claim on a device.
type reservation struct {
	device *os.File
	key    uint64
}

// reserver opens a device for reservations. Keys only need to differ between nodes.
func reserver(path, node, resource string) (*reservation, error) {
	f, err := os.OpenFile(path, os.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	h := fnv.New64a()
	_, _ = h.Write([]byte(node + "\x00" + resource)) // never fails
	return &reservation{f, h.Sum64() | 1}, nil
}

// checkCondition is the SCSI status of a disk that has a pending notice, for example that another
// node has cleared its reservations. Each notice is delivered once, and Linux does not always retry
// the request itself.
const checkCondition = 2

// notices is the number of pending notices that a request tolerates.
const notices = 5

// conflict reports whether a status means a reservation conflict. Up to Linux 6.1, the status is
// specific to the driver.
func conflict(n uintptr) bool {
	const scsi, scsiOfLinux61, nvme, nvmeStatus = 0x18, 0x118, 0x83, 0x7ff
	return n == scsi || n == scsiOfLinux61 || n&nvmeStatus == nvme
}

func (r *reservation) call(request uintptr, arg unsafe.Pointer) error {
	n, errno := uintptr(checkCondition), unix.Errno(0)
	for try := 0; errno == 0 && n == checkCondition && try <= notices; try++ {
		n, _, errno = unix.Syscall(unix.SYS_IOCTL, r.device.Fd(), request, uintptr(arg))
	}
	switch {
	case errno == unix.ENOTTY || errno == unix.EOPNOTSUPP || errno == unix.EINVAL:
		return fmt.Errorf("%s has no persistent reservations: set PersistentReservations to 0, or use a disk that has them", r.device.Name())
	case errno == unix.EBUSY || errno == 0 && conflict(n):
		return errReserved
	case errno != 0:
		return fmt.Errorf("reserve %s: %w", r.device.Name(), errno)
	case n != 0:
		return fmt.Errorf("reserve %s: the disk answers with status %#x", r.device.Name(), n)
	}
	return nil
}

// take makes this node the only writer. The cluster considers the previous owner dead or stopped;
// if it is not, its writes fail from now on.
func (r *reservation) take() error {
	if err := checkReservable(r.device.Name()); err != nil {
		return &types.Failure{Retry: types.RetryNowhere, Err: err}
	}
	err := r.claim()
	if !errors.Is(err, errReserved) {
		return err
	}
	clearing := prReservation{key: r.key}
	if err := r.call(prClear, unsafe.Pointer(&clearing)); err != nil {
		return err
	}
	return r.claim()
}

// checkReservable returns an error unless a device is a whole disk with one path. A reservation
// always covers the whole disk. Linux before 6.5 accepts one for a partition, and the device mapper
// passes one for a volume on to the disk below, so two resources could clear each other's.
func checkReservable(device string) error {
	dir := blockdev.SysfsDir(device)
	below, _ := filepath.Glob(filepath.Join(dir, "slaves/*")) // only a bad pattern is an error
	switch {
	case multipath(dir):
		return fmt.Errorf("%s has several paths, and clusd cannot reserve multipath disks: "+
			"set PersistentReservations to 0, and set fence.watchdog on every node", device)
	case blockdev.Attribute(dir, "partition") != "" || len(below) > 0:
		return fmt.Errorf("%s is a partition or a volume, and only a whole disk can be reserved: "+
			"use a whole disk, or set PersistentReservations to 0 and set fence.watchdog on every node", device)
	}
	return nil
}

// multipath reports whether the device in a sysfs directory is a multipath device, or a partition
// or volume on one. The kernel registers all current paths or none, and nothing registers paths
// that appear later.
func multipath(device string) bool {
	below, _ := filepath.Glob(filepath.Join(device, "slaves/*")) // only a bad pattern is an error
	return strings.Contains(blockdev.Attribute(device, "dm/uuid"), "mpath-") || slices.ContainsFunc(below, multipath)
}

func (r *reservation) claim() error {
	registration := prRegistration{new: r.key, flags: prIgnoreKey}
	if err := r.call(prRegister, unsafe.Pointer(&registration)); err != nil {
		return err
	}
	claim := prReservation{key: r.key, kind: writeExclusiveRegister}
	return r.call(prReserve, unsafe.Pointer(&claim))
}

// release releases the reservation and the registration.
func (r *reservation) release() error {
	claim := prReservation{key: r.key, kind: writeExclusiveRegister}
	err := r.call(prRelease, unsafe.Pointer(&claim))
	registration := prRegistration{old: r.key}
	return errors.Join(err, r.call(prRegister, unsafe.Pointer(&registration)))
}
