package clusdb

import (
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"clusd/clusdb/pb"
	"clusd/clusdb/peer"
	"clusd/internal/host/machine"
)

// CopiedError is why Open refuses a replica that may be a copy of another machine's.
// ConfirmMachine ends the refusal.
type CopiedError struct {
	Evidence string
	Peers    []string // addresses of all replicas, including the original
}

// outdatedEvidence is the Evidence against a replica that has stopped with ErrSetBack.
const outdatedEvidence = "it lacks changes that this node had"

// Outdated reports whether the other nodes have shown that the replica is not its node's latest.
func (e *CopiedError) Outdated() bool { return e.Evidence == outdatedEvidence }

func (e *CopiedError) Error() string {
	if e.Outdated() {
		return "the database is outdated: " + e.Evidence
	}
	return "the database may be a copy from another machine: " + e.Evidence
}

// ErrOriginalRuns means that another machine runs a replica with the same identity.
var ErrOriginalRuns = errors.New("the original node runs")

// originalTimeout is how long a node with a new address waits for an answer from its old one.
const originalTimeout = 2 * time.Second

// refuseCopy returns a *CopiedError unless the replica belongs to this machine. It runs before
// raft starts.
func (db *DB) refuseCopy() error {
	if db.o.Machine.Address == "" || db.o.Former != nil {
		return nil
	}
	addresses, err := db.knownAddresses()
	if err != nil {
		return err
	}
	evidence, err := CopyEvidence(db.o.Dir, db.o.Machine)
	if evidence == "" && err == nil {
		evidence, err = db.checkFormerAddress(addresses)
	}
	if evidence == "" || err != nil {
		return err
	}
	e := &CopiedError{Evidence: evidence}
	for _, list := range addresses {
		e.Peers = append(e.Peers, list...)
	}
	return e
}

// CopyEvidence returns what the files in dir show of being a copy on this machine, or "".
func CopyEvidence(dir string, here machine.Traits) (string, error) {
	record, err := readMachineRecord(dir)
	if err != nil || record.Evidence != "" || record.Address == "" {
		return record.Evidence, err
	}
	here.Files, err = machine.FileID(dir)
	return here.Differs(record.Traits), err
}

// checkFormerAddress looks for evidence against a replica whose address has changed, and stores it.
func (db *DB) checkFormerAddress(addresses map[uint64][]string) (evidence string, err error) {
	record, err := readMachineRecord(db.o.Dir)
	if err != nil {
		return "", err
	}
	address, listed := db.o.Machine.Address, addresses[db.copyID()]
	unrecorded := record.Address == ""
	if unrecorded && len(listed) > 0 && !slices.Contains(listed, address) {
		record.Address = listed[0]
	}
	switch {
	case record.Address == "" || record.Address == address:
		return "", nil
	case answersAs(db.ctx, db.o.Dial, record.Address, db.id):
		record.Evidence = "the same node has answered at " + record.Address
	case unrecorded && len(addresses) > 1:
		record.Evidence = "the address was " + record.Address + ", and the earlier release has not recorded its machine"
	default:
		return "", nil
	}
	return record.Evidence, record.write(db.o.Dir)
}

// answersAs reports whether the node at addr has the identity id.
func answersAs(ctx context.Context, dial func(context.Context, string) (net.Conn, error), addr string, id *pb.LogID) bool {
	ctx, cancel := context.WithTimeout(ctx, originalTimeout)
	defer cancel()
	who, err := peer.IdentifyOver(ctx, dial, addr)
	return err == nil && who.Cluster == id.Cluster && uint64(who.Copy) == id.Copy
}

// recordSetBack keeps a replica that has stopped with ErrSetBack from starting again. The nodes
// that could tell may have restarted by then.
func (db *DB) recordSetBack() error {
	if db.o.Machine.Address == "" || !errors.Is(db.err, ErrSetBack) {
		return nil
	}
	return machineRecord{db.o.Machine, outdatedEvidence}.write(db.o.Dir)
}
