package drbddev

import (
	"context"
	"path/filepath"
	"strings"

	"clusd/internal/host/blockdev"
)

// thinOptions returns the options with which a resync discards zeros instead of writing them. DRBD
// trusts a discard to give zeros, which many disks do not promise. So only thin volumes get them.
func thinOptions(ctx context.Context, device string) []string {
	dir := blockdev.SysfsDir(device)
	var table string
	if name := blockdev.Attribute(dir, "dm/name"); name != "" {
		table, _ = run(ctx, nil, "dmsetup", "table", name) // without it, the volume counts as a thick one
	}
	if !isThin(filepath.Base(dir), table) {
		return nil
	}
	return []string{"--rs-discard-granularity=65536"}
}

// isThin judges a device by its name in the kernel, and by its table in the device mapper. A thin
// volume with an external origin has a further word, and would read the origin after a discard.
func isThin(name, table string) bool {
	if words := strings.Fields(table); len(words) > 0 {
		return len(words) == 5 && words[2] == "thin"
	}
	return strings.HasPrefix(name, "loop") || strings.HasPrefix(name, "zd")
}
