package storage

import (
	"context"
	"strings"

	"clusd/internal/workload/container"
	"clusd/internal/workload/fileserver"
	"clusd/internal/workload/tool"
	"clusd/resmon/types"
)

// CheckPrograms returns an error if this node lacks a program without which a resource cannot come
// online. It returns nil for the types of other packages, and runs nothing.
func CheckPrograms(typeName string, p types.Properties) error {
	return tool.CheckInstalled(neededPrograms(typeName, p)...)
}

// neededPrograms omits the programs whose absence makes a whole type unavailable.
func neededPrograms(typeName string, p types.Properties) []string {
	switch strings.ToLower(typeName) {
	case "physical disk":
		if p.Text("MountPoint") != "" {
			return []string{"mount"}
		}
	case "storage pool":
		if p.Text("VolumeGroup") != "" {
			return []string{"lvs", "vgchange", "dmsetup"}
		}
		return []string{"btrfs", "mount"}
	}
	return fileserver.NeededPrograms(typeName, p)
}

// HasImage reports whether podman has a container image on this node. It pulls nothing.
func HasImage(ctx context.Context, image string) (bool, error) { return container.HasImage(ctx, image) }
