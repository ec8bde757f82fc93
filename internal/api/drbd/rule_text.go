package drbd

import "fmt"

// Describe returns the state of a copy, and the reason if it is not current. peer names the other
// node.
func Describe(r Record, f Facts, peer string) (_ State, detail string) {
	d := newDecision(r, f)
	switch {
	case Promotable(r, f) && f.Primary:
		return Primary, ""
	case Promotable(r, f):
		return UpToDate, ""
	case f.Disk == DiskDetached && f.Primary:
		return Broken, "its disk has failed"
	case f.Disk == DiskDetached:
		return d.describeDetached(peer)
	case f.Link == Syncing && f.Disk < DiskUpToDate, f.InSync() && d.own.Standing == Behind:
		return Resyncing, ""
	case d.own.Standing == Lost, d.own.Unverified && d.peer.Standing == Current:
		return Waiting, "it waits for a full copy from " + peer
	case d.peer.Standing == Lost:
		return Waiting, fmt.Sprintf("the copy on %s has lost its data, and nothing shows that this one has every write", peer)
	case f.Refused && d.peer.Standing != Current:
		return Waiting, fmt.Sprintf("DRBD refuses to connect it to %s, as after a split brain: name the copy to keep", peer)
	case d.own.Standing == Behind:
		return Stale, fmt.Sprintf("it waits for the writes that only %s has", peer)
	case d.own.Standing == Unknown:
		return Waiting, fmt.Sprintf("it waits to be compared with the copy on %s, because the cluster has no record of which is newer", peer)
	}
	return Waiting, fmt.Sprintf("it did not stop in order, and waits to be compared with the copy on %s, which may have later writes", peer)
}

// AwaitsConnection reports whether a connection to the running peer would settle which copy is
// current.
func AwaitsConnection(r Record, f Facts) bool {
	d := newDecision(r, f)
	return !Promotable(r, f) && !f.Linked() && f.Peer != "" && f.Peer != Broken && !f.Refused && (d.peer.Standing != Lost || r.New())
}

// New reports whether a stored record is that of a disk that has no file system yet.
func (r *Record) New() bool { return r.Epoch == 0 || r.Unformatted }

func (d *decision) describeDetached(peer string) (State, string) {
	damage := "its device was rolled back to an earlier state"
	switch content := d.Backing.Content; {
	case content == Unreadable:
		return Broken, "its device cannot be read"
	case d.intact():
		return Waiting, "its device is not attached yet"
	case !d.ours():
		return Broken, "its device holds other data, which clusd does not overwrite"
	case content == Blank && (d.record.Epoch == 0 || d.record.Unformatted):
		return Waiting, "it is new, and waits for " + peer
	case d.Peer == Primary || d.Peer == UpToDate:
		return Waiting, "it waits for a full copy from " + peer
	case content <= Wiped:
		damage = "its device is empty or was wiped"
	case d.own.Standing == Lost:
		damage = "its data was rolled back or given up"
	}
	if d.own.Standing == Current || d.own.Standing == Unproven {
		return Broken, damage + ", and no other copy is known to have its last writes"
	}
	return Broken, fmt.Sprintf("%s, and it waits for a current copy on %s", damage, peer)
}
