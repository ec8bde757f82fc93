package guest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"clusd/internal/host/atomicfile"
	"clusd/internal/text/usertext"
)

// libvirt checks only the kind of a file system. Two nodes can have different exports at one path.
// So the source writes the ticket beside each shared disk, and the target must read it there.

// probeTime is how long the source leaves a probe that the target has not removed.
const probeTime = 2 * time.Minute

// probes are the probe files that this node has written.
type probes struct {
	of      *description
	written time.Time
}

func (g *guest) probeFile(dir string) string {
	return filepath.Join(dir, "clusd-probe-"+g.marker.Resource)
}

// probedDirectories returns the directories that both nodes must share.
func (d *description) probedDirectories() (list []string) {
	for _, file := range d.Shared {
		list = append(list, directoryOf(file))
	}
	if d.SaveIn != "" {
		list = append(list, d.SaveIn)
	}
	slices.Sort(list)
	return slices.Compact(list)
}

func (g *guest) placeProbes(ctx context.Context, d *description, ticket string) error {
	g.probes = probes{d, time.Now()}
	return onStorage(ctx, func() error {
		for _, dir := range d.probedDirectories() {
			if err := atomicfile.Write(g.probeFile(dir), []byte(ticket), 0o600); err != nil {
				return fmt.Errorf("a file in %s must prove that both nodes share it, so let root write there (for NFS: no_root_squash): %w", dir, err)
			}
		}
		return nil
	})
}

func (g *guest) checkProbes(d *description, ticket string) error {
	for _, file := range d.Shared {
		refresh(filepath.Dir(file))
		if _, err := os.Stat(file); err != nil {
			return fmt.Errorf("%s lacks a disk of the guest: mount the same storage there: %w", g.node, err)
		}
	}
	for _, dir := range d.probedDirectories() {
		refresh(dir)
		const maxProbe = 1 << 10
		if text, err := usertext.LoadBinary(g.probeFile(dir), maxProbe); err != nil || string(text) != ticket {
			return fmt.Errorf("%s does not share the directory %s with the guest's node, because it does not see a file that was written there: mount the same storage on both",
				g.node, dir)
		}
	}
	return nil
}

// refresh makes an NFS client forget that a file was missing from a directory.
func refresh(dir string) {
	if f, err := os.Open(dir); err == nil {
		_ = f.Close() // nothing was written
	}
}

// removeProbes removes the probes of a description, which may be nil. The next boot removes those
// that stay.
func (g *guest) removeProbes(ctx context.Context, d *description) {
	if d == nil {
		return
	}
	_ = onStorage(ctx, func() error {
		for _, dir := range d.probedDirectories() {
			_ = os.Remove(g.probeFile(dir))
		}
		return nil
	})
}

// expireProbes removes the probes that a target without access could not remove.
func (g *guest) expireProbes(ctx context.Context) {
	if time.Since(g.probes.written) > probeTime {
		g.removeProbes(ctx, g.probes.of)
		g.probes = probes{}
	}
}
