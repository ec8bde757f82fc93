package storage

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"clusd/internal/api/choices"
	"clusd/internal/host/blockdev"
)

// minBlankSize keeps the partitions of boot loaders out of the list, in bytes. They have no signature.
const minBlankSize = 32 << 20

// blankDisks lists the disks, partitions and logical volumes that nothing uses, and on which blkid
// finds nothing. It holds none of them exclusively.
func (t scanningDiskType) blankDisks(ctx context.Context, use *usage) ([]choices.Entry, error) {
	var unused []blockDevice
	for _, d := range append(innermostDevices(), logicalVolumes()...) {
		alone := linkedDisk{blockDevice: d}
		if d.link != "" && sizeOf(d) >= minBlankSize && use.active(alone) == "" && use.configured(alone, nil) == "" {
			unused = append(unused, d)
		}
	}
	var err error
	if len(unused) > maxScanned {
		unused = unused[:maxScanned]
		err = fmt.Errorf("only its first %d unused disks are inspected", maxScanned)
	}
	var mu sync.Mutex // guards list and err
	var list []choices.Entry
	var wg sync.WaitGroup
	for _, d := range unused {
		wg.Go(func() {
			blank, failed := t.isBlank(ctx, d)
			mu.Lock()
			defer mu.Unlock()
			if failed != nil {
				err = failed
			} else if blank {
				list = append(list, choices.Entry{Name: d.link, Size: sizeOf(d)})
			}
		})
	}
	wg.Wait()
	return list, err
}

func (t scanningDiskType) isBlank(ctx context.Context, d blockDevice) (bool, error) {
	probe := func() (any, error) { return signatures(d.path) }
	select {
	case r := <-t.probes.DoChan("signatures of "+d.path, probe):
		found, _ := r.Val.(map[string]string)
		return found["TYPE"] == "" && found["PTTYPE"] == "", r.Err
	case <-ctx.Done():
		return false, fmt.Errorf("%s does not answer", d.link)
	}
}

// innermostDevices returns the partitions of the linked disks, and the disks that have none.
func innermostDevices() (list []blockDevice) {
	for _, d := range linkedDisks() {
		if len(d.partitions) == 0 {
			list = append(list, d.blockDevice)
		}
		list = append(list, d.partitions...)
	}
	return list
}

// logicalVolumes returns the active volumes of LVM, each with the link that has its name.
func logicalVolumes() (list []blockDevice) {
	const idPrefix, idLength = "dm-uuid-LVM-", 64 // the ID of a pool or of a hidden volume is longer
	entries, _ := os.ReadDir(byID)                // a node without udev has no such links
	isVolume := map[string]bool{}
	for _, e := range entries {
		if id, ok := strings.CutPrefix(e.Name(), idPrefix); ok && len(id) == idLength {
			isVolume[blockdev.Resolved(filepath.Join(byID, e.Name()))] = true
		}
	}
	for _, e := range entries {
		link := filepath.Join(byID, e.Name())
		if path := blockdev.Resolved(link); strings.HasPrefix(e.Name(), "dm-name-") && isVolume[path] {
			list = append(list, blockDevice{path, link})
		}
	}
	return list
}

// sizeOf returns the size of a disk or a partition in bytes, or 0 if that is unknown.
func sizeOf(d blockDevice) uint64 {
	const unit = 512 // sysfs counts in this unit, whatever the sector size
	sectors, _ := strconv.ParseUint(blockdev.Attribute(blockdev.SysfsDir(d.path), "size"), 10, 64)
	return sectors * unit
}
