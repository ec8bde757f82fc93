package storage

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"

	"clusd/internal/api/fileserver"
	"clusd/internal/host/samba"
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
			return []string{"lvs", "vgchange"}
		}
		return []string{"btrfs", "mount"}
	case "file server":
		if p.Number(fileserver.OwnUsers) == 1 {
			return []string{"smbd", "net", "pdbedit", samba.WrapperLibrary}
		}
		return []string{"smbd", "net"}
	case "file share":
		return []string{"net", "tdbtool"}
	case "nfs share":
		return []string{exporter}
	}
	return nil
}

// HasImage reports whether podman has a container image on this node. It pulls nothing.
func HasImage(ctx context.Context, image string) (bool, error) {
	podman, err := tool.Find("podman")
	if err != nil {
		return false, err
	}
	err = exec.CommandContext(ctx, podman, "image", "exists", "--", image).Run()
	var exit *exec.ExitError
	switch {
	case err == nil:
		return true, nil
	case errors.As(err, &exit) && exit.ExitCode() == 1:
		return false, nil
	case ctx.Err() != nil:
		err = ctx.Err()
	}
	return false, fmt.Errorf("podman image exists: %w", err)
}
