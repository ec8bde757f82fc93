package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"

	"clusd/internal/api/disks"
	"clusd/internal/host/blockdev"
	"clusd/internal/workload/tool"
	"clusd/resmon/types"
)

// This file inspects a device for the survey that precedes the creation of a File Server.

// surveyDevice is unusedFileSystem with a time limit.
func surveyDevice(ctx context.Context, device string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var uuid string
	if err := new(inquiry).ask(ctx, "it", func() (failed error) {
		uuid, failed = unusedFileSystem(ctx, device)
		return failed
	}); err != nil {
		return "", err
	}
	return uuid, nil
}

// unusedFileSystem returns the UUID of the file system on a device that this node does not use.
func unusedFileSystem(ctx context.Context, device string) (string, error) {
	path, err := surveyedPath(ctx, device)
	if err != nil {
		return "", err
	}
	use, err := readUsage(nil)
	if err != nil {
		return "", err
	}
	d := linkedDisk{blockDevice: blockDevice{path: path, link: device}}
	if problem := use.active(d); problem != "" {
		return "", errors.New(problem)
	}
	found, err := probeDisk(d)
	if problem := use.configured(d, found.tags); problem != "" {
		return "", errors.New(problem)
	}
	return found.uuid, err
}

// surveyedPath is locate for a device that has no resource, and so no scope for blkid.
func surveyedPath(ctx context.Context, device string) (string, error) {
	if tag := disks.TagOf(device); tag != "" {
		program, err := tool.Find("blkid")
		if err != nil {
			return "", err
		}
		found, err := blockdev.FindTag(tag, func(args ...string) (string, error) {
			out, failed := exec.CommandContext(ctx, program, args...).Output()
			if exit, ended := errors.AsType[*exec.ExitError](failed); ended && exit.ExitCode() == blockdev.NoMatch {
				failed = nil
			}
			return string(out), failed
		})
		if err != nil || len(found) != 1 {
			return "", cmp.Or(err, fmt.Errorf("%d devices of this node have that tag", len(found)))
		}
		device = found[0]
	}
	path, err := locate(types.Resource{}, device)
	if errors.Is(err, os.ErrNotExist) {
		return "", errors.New("this node does not see it")
	}
	return path, err
}
