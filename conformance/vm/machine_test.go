//go:build long

package vm

import (
	"fmt"
	"os"
	"path/filepath"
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

	pauses, diskFailures int
}

func (h hardware) bootMachine(t *testing.T, name string, number byte) *machine {
	t.Helper()
	const firstSlot = 16 // behind the root disk, which must be the first
	m := &machine{dir: t.TempDir(), data: firstDisk}
	// A flush must succeed, or QEMU would not let go of the broken device.
	options := []string{"-blockdev", fmt.Sprintf(`{"driver": "blkdebug", "node-name": "broken", "image": {"driver": "null-co", "size": %d},
		"inject-error": [{"event": "read_aio", "iotype": "read"}, {"event": "read_aio", "iotype": "write-zeroes"},
			{"event": "write_aio", "iotype": "write"}, {"event": "write_aio", "iotype": "write-zeroes"}]}`, localDiskSize)}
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

// failDisk makes each read and write of the data disk fail.
func (m *machine) failDisk(t *testing.T) (repair func()) {
	t.Helper()
	disk := m.data
	connect := func(below string) {
		m.controlWith(t, "blockdev-reopen", fmt.Sprintf(`{"options": [{"driver": "raw", "node-name": %q, "file": %q}]}`, disk, below))
	}
	m.diskFailures++
	connect("broken")
	return endOnce(t, func() {
		if m.diskFailures--; m.diskFailures == 0 {
			connect(disk + "-file")
		}
	})
}

// slowDisk limits the writes to the data disk.
func (m *machine) slowDisk(t *testing.T, bytesPerSecond int) (restore func()) {
	t.Helper()
	limit := func(rate int) {
		m.controlWith(t, "block_set_io_throttle", fmt.Sprintf(
			`{"id": "%s-device/virtio-backend", "bps_wr": %d, "bps": 0, "bps_rd": 0, "iops": 0, "iops_rd": 0, "iops_wr": 0}`, m.data, rate))
	}
	limit(bytesPerSecond)
	return endOnce(t, func() { limit(0) })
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
