package store

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"clusd/internal/api/location"
	"clusd/internal/host/mounts"
)

// flaws checks the options of the mount that has the directory.
func (d directory) flaws(context.Context) ([]location.Flaw, error) {
	dir, err := d.open()
	if err != nil {
		return nil, err
	}
	defer dir.Close() //nolint:errcheck // only read
	// The ID finds the mount whatever links, bind mounts and stacked mounts the path has.
	info, err := os.ReadFile(fmt.Sprintf("/proc/self/fdinfo/%d", dir.Fd()))
	if err != nil {
		return nil, fmt.Errorf("find the mount of the directory: %w", err)
	}
	table, err := mounts.Of("self")
	if err != nil {
		return nil, fmt.Errorf("read the mount options: %w", err)
	}
	return mountFlaws(findMount(string(info), table)), nil
}

// findMount returns the type and the options of the file system of an open file, given its fdinfo
// (proc(5)). Both are empty for a mount outside the root directory, as in a chroot.
func findMount(fdinfo string, table []mounts.Mount) (kind string, options []string) {
	_, id, _ := strings.Cut(fdinfo, "mnt_id:")
	id, _, _ = strings.Cut(id, "\n")
	for _, m := range table {
		if m.ID == strings.TrimSpace(id) {
			return m.Type, strings.Split(m.Options, ",")
		}
	}
	return "", nil
}

// mountFlaws returns the flaws of a file system's options.
func mountFlaws(kind string, options []string) (list []location.Flaw) {
	has := func(option string) bool { return slices.Contains(options, option) }
	cifs, nfs := kind == "cifs" || kind == "smb3", kind == "nfs" || kind == "nfs4"
	for _, rule := range []struct {
		applies       bool
		cause, remedy string
	}{
		{ // Linux keeps a closed file open under its lease.
			cifs && !has("nolease"),
			"the CIFS mount uses leases, so a node that dies can block the witness for 35 s", "mount the share with the option nolease",
		},
		{
			cifs && has("nostrictsync"),
			"the CIFS mount does not ask the server to flush writes", "mount the share without the option nostrictsync",
		},
		{
			cifs && (has("cache=singleclient") || has("cache=ro")),
			"the CIFS mount assumes that no other node writes", "mount the share with the option cache=none or cache=strict",
		},
		{ // Direct I/O declines a delegation only from version 4.1 on.
			nfs && (has("vers=4.0") || has("vers=4") && has("minorversion=0")),
			"NFS 4.0 grants delegations, so a node that dies can block the witness for 90 s", "mount the share with vers=4.1 or later, or with vers=3",
		},
	} {
		if rule.applies {
			list = append(list, location.Flaw{Cause: rule.cause, Remedy: rule.remedy, Serious: true})
		}
	}
	return list
}
