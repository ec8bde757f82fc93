package health

import (
	"cmp"
	"time"
)

// RepeatWindow is the longest time between two elections or suspensions that count as repeated. The
// finding lasts that long after the last one.
const RepeatWindow = 90 * time.Second

// Condition is a lasting fault that one node reports.
type Condition struct {
	Kind Kind
	// Text says what is wrong. It has no changing figures, because equal texts make one finding.
	// With Peer or Network it follows that subject, as in "accepts no new connections". Otherwise it
	// precedes "on NODE1", as in "scheduled backups fail".
	Text    string
	Peer    uint32 // the ID of the node that has the fault, if that is not the reporting node
	Network string // the name of the network that has the fault
	Cause   string
	Advice  string
}

// CompareConditions orders conditions. It returns 0 for two that make one finding.
func CompareConditions(a, b Condition) int {
	return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Text, b.Text), cmp.Compare(a.Network, b.Network), cmp.Compare(a.Peer, b.Peer))
}

// The kinds of conditions.
const (
	TaskFailing        Kind = "task-failing"
	NodeCopied         Kind = "node-copied"
	NodeTooOld         Kind = "node-too-old"
	ConnectionsBlocked Kind = "connections-blocked"
	OutOfReach         Kind = "out-of-reach"
	PacketLoss         Kind = "packet-loss"
	LargePacketsLost   Kind = "large-packets-lost"
	UDPBlocked         Kind = "udp-blocked"
	WrongClock         Kind = "clock-wrong"
	RotationUnfinished Kind = "key-rotation-unfinished"
	SlowDisk           Kind = "disk-slow"
	OutOfFiles         Kind = "out-of-files"
	Elections          Kind = "repeated-elections"
	Suspensions        Kind = "repeated-suspensions"
	BackupFailing      Kind = "backup-failing"
	AlertsFailing      Kind = "alerts-failing"
	AlertsDiffer       Kind = "alerts-differ"
	FailoverImpaired   Kind = "failover-impaired"
	NotServing         Kind = "not-serving"
	UsedAtBoot         Kind = "used-at-boot"
)
