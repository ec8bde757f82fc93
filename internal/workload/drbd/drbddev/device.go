package drbddev

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/workload/drbd/rule"
)

// registry is where drbdadm looks for the configuration of a device.
const registry = "/run/drbd"

// The options that the rule depends on come first. DRBD's default rates would resync a busy disk at
// 250 KiB/s. The timeouts notice a dead peer within 6 s, and one whose disk hangs within 45 s.
var (
	diskOptions = []string{
		"--fencing=resource-and-stonith", "--on-io-error=detach",
		"--c-fill-target=1M", "--c-min-rate=20M", "--c-max-rate=1G",
	}
	netOptions = []string{
		"--protocol=C", "--cram-hmac-alg=sha256",
		"--timeout=30", "--ko-count=15", "--ping-int=4", "--ping-timeout=20", "--connect-int=4", "--max-buffers=8000", "--verify-alg=sha1",
	}
)

// Endpoints name a connection.
type Endpoints struct {
	Local  netip.AddrPort `json:"local"`
	Remote netip.AddrPort `json:"remote"`
}

func (e Endpoints) args() []string {
	family := "ipv6:"
	if e.Local.Addr().Is4() {
		family = "ipv4:"
	}
	return []string{family + e.Local.String(), family + e.Remote.String()}
}

// Device changes one DRBD device, under a lock that all processes share. A command keeps the lock
// until it has ended, even if its caller dies. So no command takes effect under a later holder.
type Device struct {
	number          uint32
	minor, resource string
	lock            *os.File
}

// ErrBusy reports that the lock of a device is taken.
var ErrBusy = errors.New("an earlier command of DRBD has not ended")

const (
	lockWait     = time.Second
	pollInterval = 5 * time.Millisecond
)

// Unlocked returns a device without its lock.
func Unlocked(minor uint32) *Device {
	return &Device{number: minor, minor: fmt.Sprint(minor), resource: fmt.Sprint("clusd-", minor)}
}

// Acquire waits briefly for the lock of a device.
func Acquire(ctx context.Context, minor uint32) (*Device, error) {
	ctx, cancel := context.WithTimeout(ctx, lockWait)
	defer cancel()
	d := Unlocked(minor)
	err := os.MkdirAll(registry, 0o755)
	if err == nil {
		d.lock, err = os.OpenFile(d.file(".lock"), os.O_CREATE|os.O_RDWR, 0o600)
	}
	if err != nil {
		return nil, err
	}
	for unix.Flock(int(d.lock.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
		select {
		case <-ctx.Done():
			d.Release()
			return nil, ErrBusy
		case <-time.After(pollInterval):
		}
	}
	return d, nil
}

// Release gives up the lock.
func (d *Device) Release() { _ = d.lock.Close() } // nothing was written

func (d *Device) file(suffix string) string { return filepath.Join(registry, d.resource+suffix) }

func (d *Device) setup(ctx context.Context, verb string, args ...string) error {
	if _, err := run(ctx, d.lock, "drbdsetup", append([]string{verb}, args...)...); err != nil {
		return fmt.Errorf("%s: %w", verb, err)
	}
	return nil
}

// helperConfig is for drbdadm, which the kernel runs before each resync, and udev for the name of
// the link. It must know the minor number, and must find no handler. Its disk and addresses are unused.
const helperConfig = `# Written by clusd, which configures this device with drbdsetup.
global { usage-count no; }
resource %q {
	volume 0 { device minor %s; disk /dev/null; meta-disk internal; }
	floating 127.0.0.1:1;
	floating 240.0.0.1:1;
}
`

// Attach creates the device on a backing device. name is for drbd.LinkPath. The kernel's resource
// has another name, so that the fence-peer handler of an adopted configuration is never found.
func (d *Device) Attach(ctx context.Context, name string, layout Layout) error {
	config, link := d.file(".conf"), filepath.Join(registry, "drbd-minor-"+d.minor+".conf")
	err := errors.Join(os.WriteFile(config, fmt.Appendf(nil, helperConfig, name, d.minor), 0o644), os.RemoveAll(link), os.Symlink(config, link))
	attach := []string{"attach", d.minor, layout.Path, layout.Path, "internal", fmt.Sprintf("--size=%ds", layout.Size/sectorSize)}
	for _, command := range [][]string{
		{"new-resource", d.resource, "--on-no-data-accessible=suspend-io"},
		{"new-minor", d.resource, d.minor, "0"},
		slices.Concat(attach, diskOptions, thinOptions(ctx, layout.Path)),
	} {
		if err == nil {
			err = d.setup(ctx, command[0], command[1:]...)
		}
	}
	if err != nil {
		return err
	}
	return d.makeLink(name)
}

// Resize moves the metadata to the end of the backing device, and sets the size of the data. DRBD
// marks a new part as out of sync. The device must have no connection.
func (d *Device) Resize(ctx context.Context, size uint64) error {
	return d.setup(ctx, "resize", d.minor, fmt.Sprintf("--size=%ds", size/sectorSize), "--assume-peer-has-space")
}

// Compare starts a comparison of all blocks with the peer's. DRBD marks those that differ. With
// resume, it goes on where the last one was interrupted, which it remembers until the device is
// removed.
func (d *Device) Compare(ctx context.Context, resume bool) error {
	if resume {
		return d.setup(ctx, "verify", d.minor)
	}
	return d.setup(ctx, "verify", d.minor, "--start=0")
}

// PauseResync keeps each resync from copying anything, also in later connections.
func (d *Device) PauseResync(ctx context.Context) error { return d.setup(ctx, "pause-sync", d.minor) }

// ResumeResync undoes PauseResync.
func (d *Device) ResumeResync(ctx context.Context) error { return d.setup(ctx, "resume-sync", d.minor) }

// Connect makes the device wait for its peer. With yield, it gives up its writes in a split brain.
func (d *Device) Connect(ctx context.Context, e Endpoints, secret string, yield bool) error {
	l, err := net.Listen("tcp", e.Local.String()) // DRBD reports this error only in the kernel's log
	if err != nil {
		return err
	}
	l.Close()
	args := slices.Concat([]string{d.resource}, e.args(), netOptions, []string{"--shared-secret=" + secret})
	if yield {
		args = append(args, "--discard-my-data")
	}
	return d.setup(ctx, "connect", args...)
}

// ForbidReconnection makes each handshake fail until the next Connect.
func (d *Device) ForbidReconnection(ctx context.Context, e Endpoints) error {
	return d.setup(ctx, "net-options", append(e.args(), "--shared-secret="+rand.Text())...)
}

// Disconnect drops the connection. Without force, DRBD would outdate the secondary.
func (d *Device) Disconnect(ctx context.Context, e Endpoints) error {
	return d.setup(ctx, "disconnect", append(e.args(), "--force")...)
}

// Promote makes the device primary.
func (d *Device) Promote(ctx context.Context) error { return d.setup(ctx, "primary", d.minor) }

// PromoteAlone makes the device primary, whatever DRBD knows of its disk and its peer.
func (d *Device) PromoteAlone(ctx context.Context) error {
	return d.setup(ctx, "primary", d.minor, "--force")
}

// Demote makes the device secondary. It fails while the device is open.
func (d *Device) Demote(ctx context.Context) error { return d.setup(ctx, "secondary", d.minor) }

// Thaw resumes I/O. Writes that only the local disk has taken complete with success.
func (d *Device) Thaw(ctx context.Context) error { return d.setup(ctx, "resume-io", d.minor) }

// DropDisk treats the backing device as failed. It leaves a primary frozen, and first waits for its
// requests: DRBD would abort them, and panics the kernel if the disk then completes one.
func (d *Device) DropDisk(ctx context.Context) error {
	for {
		status, counters, err := ReadStatus(d.number)
		switch {
		case err != nil || status.Disk == rule.DiskDetached:
			return err
		case !status.Primary || status.Frozen && counters.LocalRequests == 0:
			return d.setup(ctx, "detach", d.minor, "--force")
		case ctx.Err() != nil:
			return fmt.Errorf("the backing device does not answer: %w", context.Cause(ctx))
		case status.Frozen:
			time.Sleep(pollInterval)
		default:
			if err = d.setup(ctx, "suspend-io", d.minor); err != nil {
				return err
			}
		}
	}
}

// Remove detaches and deletes a device that has no connection.
func (d *Device) Remove(ctx context.Context) error {
	if err := d.setup(ctx, "down", d.resource); err != nil {
		return err
	}
	if err := d.removeLinks(); err != nil {
		return err
	}
	return os.RemoveAll(d.file(".conf"))
}
