package sequence

import "slices"

// Verb names a fault, its repair, or an action of an administrator.
type Verb string

// Wait lets time pass. It is the only verb that a Cluster never sees.
const Wait Verb = "wait"

// Judge tries what the health reports claim: it takes nodes away for a while, and follows the advice.
const Judge Verb = "judge"

// AwaitServed waits until every client has an answer, while the earlier faults are in force.
const AwaitServed Verb = "await-served"

// Faults of the network. They add up until Heal.
const (
	Cut         Verb = "cut"          // the nodes reach only each other, and no witness
	Split       Verb = "split"        // like Cut, but both sides reach the witness
	CutLink     Verb = "cut-link"     // two nodes lose each other, and both reach all others
	Mute        Verb = "mute"         // what the nodes send is lost
	Deafen      Verb = "deafen"       // what is sent to the nodes is lost
	LosePackets Verb = "lose-packets" // every link loses a fifth of its packets
	Heal        Verb = "heal"

	CutWitness  Verb = "cut-witness" // the nodes cannot reach the witness
	HealWitness Verb = "heal-witness"
)

// Faults of the nodes' switch ports on one network. They add up until RepairPort. The clients are
// on the first network, and all but MTUHole affect them too.
const (
	Unplug     Verb = "unplug"     // no carrier
	DeadPort   Verb = "dead-port"  // the port keeps its carrier, but passes nothing
	LossyPort  Verb = "lossy-port" // it loses 20% of the packets
	MTUHole    Verb = "mtu-hole"   // it drops packets above HoleMTU, without an error
	BlockUDP   Verb = "block-udp"
	RepairPort Verb = "repair-port"
)

// HoleMTU is the size in bytes of the largest packet that passes an MTUHole.
const HoleMTU = 1450

// Faults of a firewall, on all networks.
const (
	BlockConnections Verb = "block-connections" // no new connection to or from a peer; the old ones work
	AllowConnections Verb = "allow-connections"
)

// A copy of a node's disk starts on a spare machine with another address, in place of an earlier
// copy. A cut leaves it with the nodes that the step does not name.
const (
	Copy       Verb = "copy"
	CopyWithID Verb = "copy-with-id" // the copy also has the machine ID
	RemoveCopy Verb = "remove-copy"
)

// Faults of a witness store that the nodes must notice.
const (
	SplitWitness Verb = "split-witness" // each of the nodes reads the store through a cache of its own
	ForkWitness  Verb = "fork-witness"  // each gets a copy of the store, as from a replica
	MergeWitness Verb = "merge-witness" // they see the store itself again; the copies are lost
)

// Faults of machines and processes.
const (
	Kill     Verb = "kill"      // SIGKILL to clusd alone, followed by the service's `clusd sweep`
	PowerOff Verb = "power-off" // all processes end silently, and what was not synced is lost
	Stop     Verb = "stop"      // an orderly stop of clusd
	Start    Verb = "start"     // starts clusd, and does not wait until it serves
	Reload   Verb = "reload"    // a new clusd adopts the guardian and the resources

	Pause  Verb = "pause" // SIGSTOP to clusd
	Resume Verb = "resume"

	HangGuardian   Verb = "hang-guardian" // SIGSTOP to the guardian
	ResumeGuardian Verb = "resume-guardian"
	KillGuardian   Verb = "kill-guardian"

	HangHost   Verb = "hang-host" // SIGSTOP to the resource hosts
	ResumeHost Verb = "resume-host"
	KillHost   Verb = "kill-host"

	SkewClock Verb = "skew-clock" // the clock changes its rate, within the assumed drift
	Fail      Verb = "fail"       // a resource of the group crashes
)

// Faults of a database server. Only the suite of the type PostgreSQL draws them and carries them out.
const (
	KillServer  Verb = "kill-server"  // SIGKILL to the postmaster
	KillBackend Verb = "kill-backend" // SIGKILL to the process of one session
	Wipe        Verb = "wipe"         // the machine boots with an empty disk for the database
	RollBack    Verb = "roll-back"    // all machines lose power, and the primary boots with an older snapshot

	FreezeData   Verb = "freeze-data" // no write to the server's own disk completes
	ThawData     Verb = "thaw-data"
	HangServer   Verb = "hang-server" // SIGSTOP to the postmaster
	ResumeServer Verb = "resume-server"

	EndSessions    Verb = "end-sessions"    // those of the clients and of clusd
	ChangePassword Verb = "change-password" // of the role clusd
	ForbidLogin    Verb = "forbid-login"    // likewise

	OutsideReplica   Verb = "outside-replica"    // a base backup streams from the floating address
	UseUpConnections Verb = "use-up-connections" // a pool takes all, including those of clusd
	Overflow         Verb = "overflow"           // a standby restarts amid too many subtransactions to admit queries
	BlockReplay      Verb = "block-replay"       // a reader on a standby holds a lock that the replay needs
	Disconnect       Verb = "disconnect"         // ends the clients of these four

	FailArchiver   Verb = "fail-archiver" // on all nodes
	HangArchiver   Verb = "hang-archiver"
	RepairArchiver Verb = "repair-archiver"
	BreakSetting   Verb = "break-setting" // a setting with which no server starts
	RepairSetting  Verb = "repair-setting"
)

// Faults of the disk that holds a node's database. They add up until RepairDisk.
const (
	StallDisk  Verb = "stall-disk" // no write completes
	SlowDisk   Verb = "slow-disk"
	FillDisk   Verb = "fill-disk"
	RepairDisk Verb = "repair-disk"
)

// Actions of an administrator. The cluster may refuse each, or leave it unanswered.
const (
	Move         Verb = "move" // the group to the node
	Switchover   Verb = "switchover"
	Drain        Verb = "drain"
	Undrain      Verb = "undrain"
	Offline      Verb = "offline"
	Online       Verb = "online"
	Maintain     Verb = "maintain" // maintenance mode for the group
	Unmaintain   Verb = "unmaintain"
	KeepApart    Verb = "keep-apart"    // a hard affinity rule for groups 1 and 2
	KeepTogether Verb = "keep-together" // likewise; it replaces the other rule
	DropRule     Verb = "drop-rule"
	Evict        Verb = "evict"
	Join         Verb = "join" // an evicted node joins with an empty database; no effect on a member
)

// arity is the number of nodes that a verb takes.
type arity uint8

const (
	noNode arity = iota
	oneNode
	twoNodes
	someNodes // one or more
)

// trait is a set of facts about a verb.
type trait uint16

const (
	ofGroup       trait = 1 << iota // it takes a group
	byAdmin                         // an administrator asks for it
	harmless                        // all nodes still run and reach each other
	needsWitness                    // it applies only to a cluster with a witness
	needsStore                      // it applies only to a witness store
	neverDrawn                      // a second fault soon after it may break a promise: see docs/reference/safety-limits.md
	simulatedOnly                   // real nodes cannot do it
	realOnly                        // the simulation cannot do it
	ofNetwork                       // it disturbs the traffic between nodes
	ofPort                          // it takes a network
	needsNetworks                   // it applies only to a shape that has Networks
	crashes                         // it counts as a resource's own failure
)

// ofSwitch has the traits of the verbs that change a switch port.
const ofSwitch = ofNetwork | ofPort | needsNetworks

// ofStoreView has the traits of the verbs that change how a node sees the witness store.
const ofStoreView = harmless | needsStore | neverDrawn | simulatedOnly

// ofDatabase has the traits of the faults of a database server.
const ofDatabase = neverDrawn | realOnly

// definition is what the parser, the generator and Run know of a verb.
type definition struct {
	verb   Verb
	nodes  arity
	traits trait
	undo   Verb // ends its effect; "" if the cluster must recover without help
	weight int  // its share of the random steps; 0 for a verb that only undoes another, or is never drawn
}

func (d definition) has(t trait) bool { return d.traits&t != 0 }

// vocabulary lists the verbs. Run undoes what is left of a sequence in this order: a disk must
// work before a process can start, and the nodes must run before an administrator can act.
var vocabulary = []definition{
	{verb: Wait, traits: harmless},
	{verb: Judge, traits: neverDrawn | simulatedOnly},
	{verb: AwaitServed, traits: harmless | neverDrawn | realOnly},

	{Copy, oneNode, needsNetworks, RemoveCopy, 3},
	{CopyWithID, oneNode, needsNetworks, RemoveCopy, 3},
	{RemoveCopy, noNode, needsNetworks, "", 0},

	{StallDisk, someNodes, harmless, RepairDisk, 6},
	{SlowDisk, someNodes, harmless, RepairDisk, 3},
	{FillDisk, oneNode, harmless, RepairDisk, 3},
	{RepairDisk, someNodes, harmless, "", 0},

	{Cut, someNodes, ofNetwork, Heal, 8},
	{Split, someNodes, ofNetwork, Heal, 5},
	{CutLink, twoNodes, ofNetwork, Heal, 3},
	{Mute, oneNode, ofNetwork, Heal, 3},
	{Deafen, oneNode, ofNetwork, Heal, 3},
	{LosePackets, noNode, ofNetwork, Heal, 2},
	{Heal, noNode, harmless, "", 0},
	{CutWitness, someNodes, harmless | needsWitness, HealWitness, 6},
	{HealWitness, someNodes, harmless | needsWitness, "", 0},
	{SplitWitness, someNodes, ofStoreView, MergeWitness, 0},
	{ForkWitness, someNodes, ofStoreView, MergeWitness, 0},
	{MergeWitness, someNodes, ofStoreView, "", 0},

	{Unplug, someNodes, ofSwitch, RepairPort, 16},
	{DeadPort, someNodes, ofSwitch, RepairPort, 12},
	{LossyPort, someNodes, ofSwitch, RepairPort, 6},
	{MTUHole, someNodes, ofSwitch | realOnly, RepairPort, 8},
	{BlockUDP, someNodes, ofSwitch | realOnly, RepairPort, 4},
	{RepairPort, someNodes, ofSwitch, "", 0},
	{BlockConnections, someNodes, ofNetwork | needsNetworks, AllowConnections, 8},
	{AllowConnections, someNodes, needsNetworks, "", 0},

	{Pause, oneNode, 0, Resume, 4},
	{Resume, someNodes, harmless, "", 0},
	{HangGuardian, oneNode, 0, ResumeGuardian, 3},
	{ResumeGuardian, someNodes, harmless, "", 0},
	{KillGuardian, oneNode, 0, "", 2},
	{HangHost, oneNode, realOnly | crashes, ResumeHost, 2},
	{ResumeHost, someNodes, harmless | realOnly, "", 0},
	{KillHost, oneNode, crashes, "", 2},
	{Kill, someNodes, 0, Start, 6},
	{PowerOff, someNodes, 0, Start, 8},
	{Stop, someNodes, 0, Start, 4},
	{Start, someNodes, harmless, "", 0},
	{Reload, oneNode, 0, "", 3},
	{SkewClock, oneNode, harmless | simulatedOnly, "", 2},
	{Fail, noNode, ofGroup | crashes, "", 2},
	{KillServer, oneNode, ofDatabase | crashes, "", 0},
	{KillBackend, oneNode, ofDatabase | crashes, "", 0},
	{Wipe, oneNode, ofDatabase, "", 0},
	{RollBack, noNode, ofDatabase, "", 0},
	{FreezeData, oneNode, ofDatabase, ThawData, 0},
	{ThawData, oneNode, ofDatabase, "", 0},
	{HangServer, oneNode, ofDatabase, ResumeServer, 0},
	{ResumeServer, oneNode, ofDatabase, "", 0},
	{EndSessions, oneNode, ofDatabase, "", 0},
	{ChangePassword, noNode, ofDatabase, "", 0},
	{ForbidLogin, noNode, ofDatabase, "", 0},
	{OutsideReplica, noNode, ofDatabase, Disconnect, 0},
	{UseUpConnections, oneNode, ofDatabase, Disconnect, 0},
	{Overflow, oneNode, ofDatabase, Disconnect, 0},
	{BlockReplay, oneNode, ofDatabase, Disconnect, 0},
	{Disconnect, noNode, ofDatabase, "", 0},
	{FailArchiver, noNode, ofDatabase, RepairArchiver, 0},
	{HangArchiver, noNode, ofDatabase, RepairArchiver, 0},
	{RepairArchiver, noNode, ofDatabase, "", 0},
	{BreakSetting, noNode, ofDatabase, RepairSetting, 0},
	{RepairSetting, noNode, ofDatabase, "", 0},

	{Evict, oneNode, byAdmin, Join, 2},
	{Join, someNodes, byAdmin, "", 0},
	{Drain, oneNode, byAdmin, Undrain, 3},
	{Undrain, someNodes, byAdmin, "", 0},
	{KeepApart, noNode, byAdmin, DropRule, 1},
	{KeepTogether, noNode, byAdmin, DropRule, 1},
	{DropRule, noNode, byAdmin, "", 0},
	{Maintain, noNode, byAdmin | ofGroup, Unmaintain, 2},
	{Unmaintain, noNode, byAdmin | ofGroup, "", 0},
	{Offline, noNode, byAdmin | ofGroup, Online, 2},
	{Online, noNode, byAdmin | ofGroup, "", 0},
	{Move, oneNode, byAdmin | ofGroup, "", 4},
	{Switchover, oneNode, byAdmin, "", 4},
}

// lookUp returns the definition of a verb.
func lookUp(v Verb) (definition, bool) {
	for _, d := range vocabulary {
		if d.verb == v {
			return d, true
		}
	}
	return definition{}, false
}

// is reports whether the verb has a trait.
func (v Verb) is(t trait) bool {
	d, _ := lookUp(v)
	return d.has(t)
}

// Undoes reports whether the verb ends the effect of another.
func (v Verb) Undoes() bool {
	return slices.ContainsFunc(vocabulary, func(d definition) bool { return d.undo == v })
}

// Lasts reports whether the verb is in force until another undoes it.
func (v Verb) Lasts() bool {
	d, _ := lookUp(v)
	return d.undo != ""
}

// OfNetwork reports whether the verb disturbs the traffic between nodes.
func (v Verb) OfNetwork() bool { return v.is(ofNetwork) }

// Crashes reports whether the verb counts as a resource's own failure.
func (v Verb) Crashes() bool { return v.is(crashes) }

// ByAdministrator reports whether the verb is an action of an administrator rather than a fault.
func (v Verb) ByAdministrator() bool { return v.is(byAdmin) }
