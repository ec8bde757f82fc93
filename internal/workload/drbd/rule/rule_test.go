package rule

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"clusd/internal/api/drbd"
)

const usualStamp = 5

// traits are the words in which a case describes a situation.
var traits = map[string]func(*decision){
	"unchanged":     func(*decision) {},
	"alone":         func(d *decision) { d.record.Alone = true },
	"unformatted":   func(d *decision) { d.record.Unformatted = true },
	"next-epoch":    func(d *decision) { d.record.Epoch++ },
	"new-record":    func(d *decision) { d.record.Epoch, d.own.Stamp, d.peer.Stamp = 0, 0, 0 },
	"unverified":    func(d *decision) { d.own.Unverified = true },
	"no-stamp":      func(d *decision) { d.own.Stamp, d.Backing.Stamp = 0, 0 },
	"peer-no-stamp": func(d *decision) { d.peer.Stamp = 0 },
	"next-stamp":    func(d *decision) { d.own.Stamp++ },
	"stamp-gap":     func(d *decision) { d.own.Stamp += stampGap },

	"unreadable":  func(d *decision) { d.Backing.Content = Unreadable },
	"blank":       func(d *decision) { d.Backing.Content = Blank },
	"wiped":       func(d *decision) { d.Backing.Content = Wiped },
	"unstamped":   func(d *decision) { d.Backing.Content = Unstamped },
	"half-filled": func(d *decision) { d.Backing.Consistent = false },
	"rolled-back": func(d *decision) { d.Backing.Stamp-- },
	"ahead":       func(d *decision) { d.Backing.Stamp++ },
	"closed":      func(d *decision) { d.Backing.Closed = true },
	"coarse":      func(d *decision) { d.Backing.Coarse = true },

	"attached":      func(d *decision) { d.Disk = DiskUpToDate },
	"connecting":    func(d *decision) { d.Disk, d.Link = DiskUpToDate, Connecting },
	"source":        func(d *decision) { d.Disk, d.PeerDisk, d.Link = DiskUpToDate, DiskInconsistent, Syncing },
	"target":        func(d *decision) { d.Disk, d.PeerDisk, d.Link = DiskInconsistent, DiskUpToDate, Syncing },
	"in-sync":       func(d *decision) { d.Disk, d.PeerDisk, d.Link = DiskUpToDate, DiskUpToDate, Connected },
	"inconsistent":  func(d *decision) { d.Disk = DiskInconsistent },
	"outdated":      func(d *decision) { d.Disk = DiskOutdated },
	"diskless":      func(d *decision) { d.Disk = DiskDetached },
	"peer-diskless": func(d *decision) { d.PeerDisk = DiskDetached },
	"primary":       func(d *decision) { d.Primary = true },
	"peer-primary":  func(d *decision) { d.PeerPrimary = true },
	"frozen":        func(d *decision) { d.Frozen = true },
	"dirty":         func(d *decision) { d.Dirty = true },

	"locked":          func(d *decision) { d.Locked = true },
	"wanted":          func(d *decision) { d.Wanted = true },
	"named":           func(d *decision) { d.Named = true },
	"refused":         func(d *decision) { d.Refused = true },
	"apart":           func(d *decision) { d.Apart = true },
	"hears-current":   func(d *decision) { d.Peer = drbd.UpToDate },
	"hears-behind":    func(d *decision) { d.Peer = drbd.Stale },
	"hears-resyncing": func(d *decision) { d.Peer = drbd.Resyncing },
}

// situation applies words to a detached, intact copy. OWN/PEER sets the standings.
func situation(words string) *decision {
	r := Record{Serial: 1, Epoch: 1, Copies: [2]Copy{{Stamp: usualStamp}, {Stamp: usualStamp}}}
	d := newDecision(r, Facts{Self: 1, Epoch: 1, Backing: Backing{Content: Stamped, Consistent: true, Stamp: usualStamp}})
	for word := range strings.FieldsSeq(words) {
		if own, peer, ok := strings.Cut(strings.ReplaceAll(word, "unknown", ""), "/"); ok {
			d.own.Standing, d.peer.Standing = Standing(own), Standing(peer)
		} else {
			traits[word](d)
		}
	}
	return d
}

// stepCases hold what the model does not judge, such as needless work, or reaches only rarely.
var stepCases = []struct {
	name, given string
	stores      string // how the record changes, or "" for no swap
	action      Action
}{
	{"a new disk starts", "unknown/lost new-record blank", "current/lost alone unformatted next-epoch", Empty},
	{"an interrupted start is repeated", "current/lost alone unformatted blank", "next-epoch", Empty},
	{"a new disk waits for both devices", "lost/unknown new-record blank", "", Wait},
	{"a wiped disk does not start anew", "unknown/lost new-record wiped", "", Wait},
	{"a blank device in place of the only copy waits", "current/behind alone blank", "", Wait},
	{"an adopted device is believed at first", "new-record no-stamp unstamped coarse", "next-epoch", Attach},
	{"other metadata is not overwritten", "behind/current unstamped", "", Wait},
	{"a lost copy without a stamp is not attached", "lost/current no-stamp", "", Wait},
	{"a rollback counts before the first comparison", "rolled-back", "", Wait},
	{"a later device counts before the first comparison", "ahead ahead", "next-stamp next-stamp next-epoch", Attach},
	{"a stamp may be one ahead", "current/current closed ahead", "next-stamp next-epoch", Attach},
	{"a stamp may not be two ahead", "current/current ahead ahead", "lost/current", Wait},
	{"a crash needs no full copy", "current/current", "unproven/current next-epoch", Attach},
	{"a crash of an adopted copy needs one", "behind/current alone coarse", "unverified next-epoch", Attach},
	{"a refill outdates all snapshots", "lost/current alone hears-current", "stamp-gap", Empty},
	{"a refill of an adopted copy can be repeated", "lost/current alone hears-current no-stamp unstamped", "unchanged", Empty},
	{"a refill waits until the peer is alone", "lost/current hears-current", "", Wait},
	{"a refill waits for the peer's report", "lost/current alone", "", Wait},

	{"force outdates all snapshots", "behind/current rolled-back wanted named", "current/lost alone stamp-gap next-epoch", Attach},
	{"force takes an adopted copy", "lost/current no-stamp unstamped wanted named", "current/lost alone next-epoch", Attach},
	{"force waits for the role", "behind/current connecting named", "", Wait},
	{"force needs data", "lost/current wiped wanted named", "", Wait},
	{"force needs a finished resync", "lost/current half-filled wanted named", "", Wait},
	{"a forced copy does not connect while it is outdated", "current/behind alone outdated hears-behind", "", Wait},

	{"a diskless primary uses a current peer", "behind/current in-sync primary diskless", "", Wait},
	{"a diskless primary does not use an old peer", "current/behind in-sync primary diskless", "", Abandon},
	{"a diskless primary does not stay frozen", "current/current in-sync primary diskless frozen", "", Abandon},
	{"a primary without any data ends", "current/current primary", "", Abandon},

	{"the target of a resync is not current", "current/current target", "unproven/current", Wait},
	{"half a copy is not the best one left", "unproven/lost connecting inconsistent", "", Wait},
	{"an old copy is not the best one left", "behind/lost connecting", "", Wait},
	{"the memory of a peer proves nothing", "unproven/behind source connecting", "", Wait},
	{"an unfinished resync proves nothing", "unproven/unproven target", "", Wait},
	{"a peer without a disk proves nothing", "unproven/unproven in-sync peer-diskless", "", Wait},
	{"a peer under a deleted record proves nothing", "in-sync peer-no-stamp", "", Wait},
	{"a copy that is behind does not prove itself", "behind/unproven in-sync", "", Wait},
	{"only a current peer vouches", "unproven/current in-sync", "", Wait},
	{"half a copy resumes its resync", "behind/unproven inconsistent", "unchanged", Connect},
	{"half a copy that is refused starts again", "behind/unproven inconsistent refused", "lost/unproven", Wait},
	{"half a copy is kept without a better one", "unproven/behind inconsistent refused", "unchanged", Connect},
	{"a whole copy that is refused is kept", "behind/unproven attached refused", "unchanged", Connect},

	{"a connection ends with its epoch", "current/unproven in-sync locked next-epoch", "", Disconnect},
	{"a locked connection is not awaited", "current/current connecting locked", "", Disconnect},
	{"two secondaries stay current while apart", "current/current connecting refused", "", Wait},
	{"a resync marks its target", "current/current source", "current/behind", Wait},
	{"a skipped resync is made up for", "current/behind in-sync dirty", "current/lost", Disconnect},
	{"what a verification finds empties no copy", "current/current in-sync locked dirty", "", Wait},
	{"a move keeps the connection", "current/current in-sync locked wanted", "unchanged", Promote},
	{"a takeover drops a hung primary", "current/current in-sync locked wanted peer-primary", "", Disconnect},
	{"a promotion does not wait for a connection", "current/behind connecting hears-behind wanted", "", Disconnect},
	{"a new primary goes on connecting", "current/behind connecting hears-resyncing wanted primary", "", Wait},
	{"a frozen primary does not wait for a connection", "current/behind connecting hears-behind primary frozen", "", Disconnect},
	{"a copy whose peer is silent is alone", "current/behind attached", "alone next-epoch", Wait},
	{"a peer that is refused is lost", "current/behind attached hears-behind refused", "current/lost alone next-epoch", Wait},
	{"a copy that is to be apart drops its connection", "current/behind source hears-resyncing apart", "", Disconnect},
	{"a copy that is to be apart does not connect", "current/behind alone attached hears-behind apart", "", Wait},
	{"a disk without a file system does not connect", "current/behind alone unformatted attached hears-behind", "", Wait},
	{"a lost peer is not connected", "current/lost alone attached hears-behind", "", Wait},
}

var actionNames = [...]string{
	Wait: "wait", Attach: "attach", Empty: "empty", Detach: "detach", Connect: "connect", Lock: "lock", Disconnect: "disconnect",
	Promote: "promote", PromoteAlone: "promote alone", Thaw: "thaw", Abandon: "abandon", Grow: "grow", Compare: "compare",
}

func checkCases() (err error) {
	for _, c := range stepCases {
		d, want := situation(c.given), Step{Action: c.action}
		if c.stores != "" {
			want.Record = &situation(c.given + " " + c.stores).record
			want.Record.Serial, want.Record.Writer = d.record.Serial+1, d.Self
		}
		if got := Next(d.record, d.Facts); got.Action != want.Action || got.Record.Encode() != want.Record.Encode() {
			err = errors.Join(err, fmt.Errorf("%s: the step is %s after %+v", c.name, actionNames[got.Action], got.Record))
		}
	}
	if Closes(situation("in-sync").Status) || Closes(situation("outdated").Status) {
		err = errors.Join(err, errors.New("a connected or outdated copy gets a closed stamp"))
	}
	stored := Record{Serial: 1, Copies: [2]Copy{{Node: "a"}, {Node: "b"}}}
	if r, self, ok := Enroll(stored, "c", "b"); !ok || self != 0 || r.Copies[0].Node != "c" {
		err = errors.Join(err, errors.New("a new node does not take over the old entry"))
	}
	if _, _, ok := Enroll(stored, "c", "d"); ok {
		err = errors.Join(err, errors.New("two new nodes are enrolled"))
	}
	return err
}

func TestCases(t *testing.T) {
	if err := checkCases(); err != nil {
		t.Error(err)
	}
}
