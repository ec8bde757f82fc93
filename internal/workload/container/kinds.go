// Package container implements the resource type Container, which runs a container of podman. See
// DESIGN.md.
package container

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os/exec"

	"clusd/internal/workload/tool"
	"clusd/resmon/types"
)

// Kind returns the type Container.
func Kind() types.Kind {
	return types.Kind{Code: containerType{}, Info: types.WithHealthCheck(types.Info{
		Name: "Container", Unavailable: tool.Unavailable("podman"), Check: checkContainer,
		LooksAlive: types.DefaultLooksAlive, IsAlive: types.DefaultIsAlive,
		Properties: []types.Property{
			types.Must("Name"), types.Must("Image"), types.List("Command"), types.List("Options"),
			{Name: "StopTimeout", Format: types.DWORD, Default: uint32(stopSeconds), Max: math.MaxUint16},
		},
	})}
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
