package agent

import (
	"encoding/json"
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"

	"clusd/internal/workload/drbd/drbddev"
	"clusd/internal/workload/drbd/rule"
)

// runDirectory holds the claim of an instance, and the file of its role.
type runDirectory string

func runDirectoryOf(instance string) runDirectory {
	return runDirectory(filepath.Join("/run/clusd-drbd", instance))
}

// The role has one file, whose name is its phase. It moves only down this list, by renaming. So the
// supervisor cannot grant a role that has begun to end.
const (
	wanted  = "wanted"
	granted = "granted"
	ending  = "ending"
)

// Other files.
const (
	claimFile   = "claim"
	refusalFile = "refusal" // why the supervisor has ended a wanted role
)

func (r runDirectory) file(name string) string { return filepath.Join(string(r), name) }

// phase returns the phase of the role, or "".
func (r runDirectory) phase() string {
	for _, name := range []string{wanted, granted, ending} {
		if _, err := os.Stat(r.file(name)); err == nil {
			return name
		}
	}
	return ""
}

// move changes the phase of the role if it is from.
func (r runDirectory) move(from, to string) error {
	if err := os.Rename(r.file(from), r.file(to)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// claim describes a DRBD device of the instance. It exists from before the device until after it. A
// device without a claim is someone else's, and is left alone.
type claim struct {
	Layout    drbddev.Layout    `json:"layout"`
	Endpoints drbddev.Endpoints `json:"endpoints"`
	Addresses []netip.Addr      `json:"addresses"` // by which clients reach the primary
}

func (r runDirectory) writeClaim(c *claim) error {
	text, err := json.Marshal(c)
	if err == nil {
		err = os.WriteFile(r.file(claimFile+".new"), text, 0o600)
	}
	if err != nil {
		return err
	}
	return os.Rename(r.file(claimFile+".new"), r.file(claimFile))
}

// readClaim returns the claim and the state of its device, or nil and the zero state.
func (r runDirectory) readClaim() (*claim, rule.Status, error) {
	text, err := os.ReadFile(r.file(claimFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, rule.Status{}, nil
	}
	var c claim
	if err == nil {
		err = json.Unmarshal(text, &c)
	}
	if err != nil {
		return nil, rule.Status{}, err
	}
	status, _, err := drbddev.ReadStatus(c.Layout.Minor)
	return &c, status, err
}
