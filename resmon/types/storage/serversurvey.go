package storage

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"slices"

	"clusd/internal/api/control"
	"clusd/internal/api/disks"
	"clusd/internal/api/fileserver"
	"clusd/internal/host/blockdev"
	"clusd/internal/workload/tool"
	"clusd/resmon/types"
	"clusd/resmon/types/address"
)

// TypeControl implements control.SurveyFileServer. It changes nothing.
func (serverType) TypeControl(ctx context.Context, code uint32, in []byte) ([]byte, uint32) {
	var r fileserver.SurveyRequest
	if code != control.SurveyFileServer {
		return nil, statusBadFunction
	}
	if json.Unmarshal(in, &r) != nil {
		return nil, statusBadParameter
	}
	found := fileserver.Survey{Faults: missingServerPrograms(r), Holders: map[netip.Addr]string{}}
	for _, a := range r.Addresses {
		holder, _ := address.Holder(ctx, a) // the start of the address reports such an error
		found.Holders[a] = holder.String()
	}
	if r.Device != "" {
		var err error
		if found.UUID, err = surveyDevice(ctx, r.Device); err != nil {
			found.Faults = append(found.Faults, fmt.Sprintf("%s is not available: %v", r.Device, err))
		}
	}
	if takenOnAllAddresses(smbPort) {
		found.Warnings = []string{"another server listens on port 445 of all addresses, and turns clients away while the file server " +
			"starts or stops. If you do not need the node's own Samba, run there: systemctl disable --now smbd nmbd"}
	}
	out, err := json.Marshal(found)
	if err != nil {
		return nil, statusReadFault
	}
	return out, statusOK
}

func missingServerPrograms(r fileserver.SurveyRequest) (faults []string) {
	checks := []error{CheckPrograms(fileserver.Type, nil)}
	if r.OwnUsers {
		checks = append(checks, CheckPrograms(fileserver.Type, types.Properties{fileserver.OwnUsers: uint32(1)}),
			CheckPrograms(fileserver.ShareType, nil))
	}
	if r.Domain {
		checks = append(checks, domainPrograms())
	}
	for _, err := range checks {
		if err != nil {
			faults = append(faults, err.Error())
		}
	}
	return slices.Compact(faults)
}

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
