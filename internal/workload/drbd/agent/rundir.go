package agent

import (
	"encoding/json"
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"

	"clusd/internal/host/atomicfile"
	"clusd/internal/workload/drbd/drbddev"
	"clusd/internal/workload/drbd/rule"
)

// runDirectory holds the claim of an instance, and the file of its role.
type runDirectory struct {
	files
	machine // on which the claimed device is
}

func runDirectoryOf(instance string) runDirectory {
	return runDirectory{directory(filepath.Join("/run/clusd-drbd", instance)), linux{}}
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

// phase returns the phase of the role, or "".
func (r runDirectory) phase() string {
	for _, name := range []string{wanted, granted, ending} {
		if r.has(name) {
			return name
		}
	}
	return ""
}

// move changes the phase of the role if it is from.
func (r runDirectory) move(from, to string) error {
	if err := r.rename(from, to); !errors.Is(err, fs.ErrNotExist) {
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

// readClaim returns the claim and the state of its device, or nil and the zero state.
func (r runDirectory) readClaim() (*claim, rule.Status, error) {
	c, err := r.loadClaim()
	if c == nil {
		return nil, rule.Status{}, err
	}
	status, _, err := r.readStatus(c.Layout.Minor)
	return c, status, err
}

// files are the contents of a run directory. The tests keep them in memory.
type files interface {
	create() error
	removeAll() error
	has(name string) bool
	read(name string) ([]byte, error)
	write(name string, text []byte) error
	rename(from, to string) error
	remove(name string) error   // succeeds if the file is missing
	loadClaim() (*claim, error) // returns nil if there is none
	writeClaim(*claim) error
}

// directory is the path of the real files.
type directory string

func (d directory) file(name string) string          { return filepath.Join(string(d), name) }
func (d directory) create() error                    { return os.MkdirAll(string(d), 0o700) }
func (d directory) removeAll() error                 { return os.RemoveAll(string(d)) }
func (d directory) read(name string) ([]byte, error) { return os.ReadFile(d.file(name)) }
func (d directory) rename(from, to string) error     { return os.Rename(d.file(from), d.file(to)) }
func (d directory) remove(name string) error         { return os.RemoveAll(d.file(name)) }

func (d directory) has(name string) bool {
	_, err := os.Stat(d.file(name))
	return err == nil
}

func (d directory) write(name string, text []byte) error {
	return os.WriteFile(d.file(name), text, 0o600)
}

func (d directory) writeClaim(c *claim) error {
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	return atomicfile.WriteVolatile(d.file(claimFile), text, 0o600)
}

func (d directory) loadClaim() (*claim, error) {
	text, err := d.read(claimFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var c claim
	if err == nil {
		err = json.Unmarshal(text, &c)
	}
	if err != nil {
		return nil, err
	}
	return &c, nil
}
