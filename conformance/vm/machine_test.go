//go:build long

package vm

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// The local disks of a machine. Each case that makes a DRBD resource has its own.
const (
	firstDisk   = "first" // the file server starts on it
	spareDisk   = "spare"
	refusedDisk = "refused"
	adoptedDisk = "adopted"
	plainDisk   = "plain"
	timedDisk   = "timed"
	largeDisk   = "large"

	localDiskSize = 48 << 20
	largeDiskSize = 304 << 20 // XFS needs 300 MiB
)

var localDisks = []string{firstDisk, spareDisk, refusedDisk, adoptedDisk, plainDisk, timedDisk, largeDisk}

// machine is a node with local disks. The host controls its power and its disks, so their faults
// outlast a reset. Faults may overlap: each method returns the function that ends its own.
type machine struct {
	*guest
	peer *machine
	dir  string
	data string // the disk that has its copy of the file server's data

	pauses, diskFailures, faultNodes int
}

func (h hardware) bootMachine(t *testing.T, name string, number byte) *machine {
	t.Helper()
	const firstSlot = 16 // behind the root disk, which must be the first
	m := &machine{dir: t.TempDir(), data: firstDisk}
	var options []string
	for i, disk := range localDisks {
		size := localDiskSize
		if disk == largeDisk {
			size = largeDiskSize
		}
		host(t, "truncate", "-s", fmt.Sprint(size), m.image(disk))
		options = append(options,
			"-blockdev", fmt.Sprintf("driver=file,node-name=%s-file,cache.no-flush=on,filename=%s", disk, m.image(disk)),
			"-blockdev", fmt.Sprintf("driver=raw,node-name=%s,file=%[1]s-file", disk),
			"-device", fmt.Sprintf("virtio-blk,id=%s-device,drive=%[1]s,serial=%s-%[1]s,addr=%[3]x", disk, name, firstSlot+i))
	}
	m.guest = h.boot(t, name, number, options...)
	return m
}

// image returns the path of a disk on the host.
func (m *machine) image(disk string) string { return filepath.Join(m.dir, disk) }

// device returns the path of a disk in the guest.
func (m *machine) device(disk string) string { return "/dev/disk/by-id/virtio-" + m.name + "-" + disk }

// kernelName returns the name of a disk that may change with each boot.
func (m *machine) kernelName(t *testing.T, disk string) string {
	t.Helper()
	return m.run(t, "realpath %s", m.device(disk))
}

// placement returns NODE=DEVICE.
func (m *machine) placement(disk string) string { return m.name + "=" + m.device(disk) }

func (m *machine) readDisk(t *testing.T, disk string) []byte {
	t.Helper()
	content, err := os.ReadFile(m.image(disk))
	if err != nil {
		t.Fatal(err)
	}
	return content
}

// overwrite replaces the content of the data disk. The machine must be off.
func (m *machine) overwrite(t *testing.T, content []byte) {
	t.Helper()
	if err := os.WriteFile(m.image(m.data), content, 0o600); err != nil {
		t.Fatal(err)
	}
}

// pause stops the machine and its clock.
func (m *machine) pause(t *testing.T) (resume func()) {
	t.Helper()
	m.pauses++
	m.control(t, "stop")
	return endOnce(t, func() {
		if m.pauses--; m.pauses == 0 {
			m.control(t, "cont")
		}
	})
}

func (m *machine) powerOff(t *testing.T) (powerOn func()) {
	t.Helper()
	resume, begun := m.pause(t), time.Now()
	m.control(t, "system_reset")
	m.await(t, eventReset, begun)
	return resume
}

// powerOffBoth leaves neither machine the time to notice the loss of the other.
func (m *machine) powerOffBoth(t *testing.T) (powerOn, powerOnPeer func()) {
	t.Helper()
	defer m.peer.pause(t)()
	return m.powerOff(t), m.peer.powerOff(t)
}

// reboot restarts machines in order and at the same time, and waits until they have been reset.
func reboot(t *testing.T, machines ...*machine) {
	t.Helper()
	begun := time.Now()
	var guests []*guest
	for _, m := range machines {
		guests = append(guests, m.guest)
	}
	parallel(t, guests, func(*guest) string {
		return "systemd-run --on-active=1 --timer-property AccuracySec=1ms systemctl reboot"
	})
	for _, m := range machines {
		t.Logf("%s has shut down after %v", m.name, onGuestClock(m.await(t, eventReset, begun).Sub(begun)))
	}
}

// size returns the size of a disk in bytes.
func (m *machine) size(t *testing.T, disk string) int64 {
	t.Helper()
	info, err := os.Stat(m.image(disk))
	if err != nil {
		t.Fatal(err)
	}
	return info.Size()
}

// resize sets the size of a disk, and waits until the guest sees that.
func (m *machine) resize(t *testing.T, disk string, size int64) {
	t.Helper()
	m.controlWith(t, "block_resize", fmt.Sprintf(`{"node-name": %q, "size": %d}`, disk, size))
	eventually(t, func() error { return m.expect("blockdev --getsize64 "+m.device(disk), fmt.Sprint(size)) })
}

// patch changes some bytes of a disk behind the back of the guest.
func (m *machine) patch(t *testing.T, disk string, offset int64, content []byte) {
	t.Helper()
	f, err := os.OpenFile(m.image(disk), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt(content, offset)
	if err = errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
}

// blankDisk erases the one of firstDisk and spareDisk that has no copy, gives it the size of the other,
// and returns it.
func (m *machine) blankDisk(t *testing.T) string {
	t.Helper()
	disk := spareDisk
	if m.data == spareDisk {
		disk = firstDisk
	}
	m.patch(t, disk, 0, make([]byte, m.size(t, disk)))
	m.resize(t, disk, m.size(t, m.data))
	m.run(t, "blockdev --flushbufs %s", m.device(disk))
	return disk
}

// injectErrors puts QEMU's blkdebug below a disk. image and rules are its options, in JSON.
func (m *machine) injectErrors(t *testing.T, disk, image, rules string) {
	t.Helper()
	m.faultNodes++
	node := fmt.Sprint("fault", m.faultNodes)
	m.controlWith(t, "blockdev-add", fmt.Sprintf(`{"driver": "blkdebug", "node-name": %q, "image": %s, "inject-error": [%s]}`, node, image, rules))
	m.connectDisk(t, disk, node)
}

// connectDisk makes a disk use another block node of QEMU.
func (m *machine) connectDisk(t *testing.T, disk, node string) {
	t.Helper()
	m.controlWith(t, "blockdev-reopen", fmt.Sprintf(`{"options": [{"driver": "raw", "node-name": %q, "file": %q}]}`, disk, node))
}

// failDisk makes each read and write of the data disk fail.
func (m *machine) failDisk(t *testing.T) (repair func()) {
	t.Helper()
	disk := m.data
	m.diskFailures++
	// A flush must succeed, or QEMU would not let go of the broken device.
	m.injectErrors(t, disk, fmt.Sprintf(`{"driver": "null-co", "size": %d}`, m.size(t, disk)),
		`{"event": "read_aio", "iotype": "read"}, {"event": "read_aio", "iotype": "write-zeroes"},
		{"event": "write_aio", "iotype": "write"}, {"event": "write_aio", "iotype": "write-zeroes"}`)
	return endOnce(t, func() {
		if m.diskFailures--; m.diskFailures == 0 {
			m.connectDisk(t, disk, disk+"-file")
		}
	})
}

// failSector makes each read of the data disk fail that includes the byte at an offset.
func (m *machine) failSector(t *testing.T, offset int64) (repair func()) {
	t.Helper()
	const sectorSize = 512
	disk := m.data
	m.injectErrors(t, disk, strconv.Quote(disk+"-file"), fmt.Sprintf(`{"event": "read_aio", "iotype": "read", "sector": %d}`, offset/sectorSize))
	return endOnce(t, func() { m.connectDisk(t, disk, disk+"-file") })
}

// slowDisk limits the writes to the data disk.
func (m *machine) slowDisk(t *testing.T, bytesPerSecond int) (restore func()) {
	t.Helper()
	return m.throttle(t, 0, bytesPerSecond)
}

// throttle limits the bytes that the data disk reads and writes in a second. 0 is no limit.
func (m *machine) throttle(t *testing.T, reads, writes int) (restore func()) {
	t.Helper()
	disk := m.data
	limit := func(reads, writes int) {
		m.controlWith(t, "block_set_io_throttle", fmt.Sprintf(
			`{"id": "%s-device/virtio-backend", "bps_wr": %d, "bps": 0, "bps_rd": %d, "iops": 0, "iops_rd": 0, "iops_wr": 0}`, disk, writes, reads))
	}
	limit(reads, writes)
	return endOnce(t, func() { limit(0, 0) })
}

// endOnce makes sure that a fault ends once, at the latest with the test.
func endOnce(t *testing.T, end func()) func() {
	t.Helper()
	ended := false
	once := func() {
		if !ended {
			ended = true
			end()
		}
	}
	t.Cleanup(once)
	return once
}

// shows returns an error unless the file server's line in /proc/drbd has all the words.
func (m *machine) shows(words ...string) error {
	out, err := m.tryFor(guestTime(commandLimit), `echo "$(</proc/drbd)"`)
	if err != nil {
		return fmt.Errorf("%s: %w: %s", m.name, err, out)
	}
	_, line, _ := strings.Cut(out, fmt.Sprintf(" %d: ", dataMinor))
	line, _, _ = strings.Cut(line, "\n")
	for _, word := range words {
		if !strings.Contains(line, word) {
			return fmt.Errorf("DRBD on %s shows %q, want %s", m.name, line, word)
		}
	}
	return nil
}
