package rule

import (
	"fmt"

	"clusd/internal/api/drbd"
)

// Describe returns the state of a copy, and the reason if it is not current. peer names the other
// node.
func Describe(r Record, f Facts, peer string) (_ drbd.State, detail string) {
	d := newDecision(r, f)
	switch {
	case Promotable(r, f) && f.Primary:
		return drbd.Primary, ""
	case Promotable(r, f):
		return drbd.UpToDate, ""
	case f.Disk == DiskDetached && f.Primary:
		return drbd.Broken, "its disk has failed"
	case f.Disk == DiskDetached:
		return d.describeDetached(peer)
	case f.Link == Syncing && f.Disk < DiskUpToDate, f.InSync() && d.own.Standing == Behind:
		return drbd.Resyncing, ""
	case d.own.Standing == Lost, d.own.Unverified && d.peer.Standing == Current:
		return drbd.Waiting, "it waits for a full copy from " + peer
	case d.peer.Standing == Lost:
		return drbd.Waiting, fmt.Sprintf("the copy on %s has lost its data, and nothing shows that this one has every write", peer)
	case f.Refused && d.peer.Standing != Current:
		return drbd.Waiting, fmt.Sprintf("DRBD refuses to connect it to %s, as after a split brain: name the copy to keep", peer)
	case d.own.Standing == Behind:
		return drbd.Stale, fmt.Sprintf("it waits for the writes that only %s has", peer)
	case d.own.Standing == Unknown:
		return drbd.Waiting, fmt.Sprintf("it waits to be compared with the copy on %s, because the cluster has no record of which is newer", peer)
	}
	return drbd.Waiting, fmt.Sprintf("it did not stop in order, and waits to be compared with the copy on %s, which may have later writes", peer)
}

// AwaitsConnection reports whether a connection to the running peer would settle which copy is
// current.
func AwaitsConnection(r Record, f Facts) bool {
	d := newDecision(r, f)
	return !Promotable(r, f) && !f.Linked() && f.Peer != "" && f.Peer != drbd.Broken && !f.Refused && (d.peer.Standing != Lost || r.New())
}

// New reports whether a stored record is that of a disk that has no file system yet.
func (r *Record) New() bool { return r.Epoch == 0 || r.Unformatted }

func (d *decision) describeDetached(peer string) (drbd.State, string) {
	damage := "its device was rolled back to an earlier state"
	switch content := d.Backing.Content; {
	case content == Unreadable:
		return drbd.Broken, "its device cannot be read"
	case d.intact():
		return drbd.Waiting, "its device is not attached yet"
	case !d.ours():
		return drbd.Broken, "its device holds other data, which clusd does not overwrite"
	case content == Blank && (d.record.Epoch == 0 || d.record.Unformatted):
		return drbd.Waiting, "it is new, and waits for " + peer
	case d.Peer == drbd.Primary || d.Peer == drbd.UpToDate:
		return drbd.Waiting, "it waits for a full copy from " + peer
	case content <= Wiped:
		damage = "its device is empty or was wiped"
	case d.own.Standing == Lost:
		damage = "its data was rolled back or given up"
	}
	if d.own.Standing == Current || d.own.Standing == Unproven {
		return drbd.Broken, damage + ", and no other copy is known to have its last writes"
	}
	return drbd.Broken, fmt.Sprintf("%s, and it waits for a current copy on %s", damage, peer)
}
