package suite

import (
	"errors"
	"slices"
	"strings"

	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// This file covers a disk as the witness, and the special rules for the quorum resource.

// restoresMajority returns to a majority of the nodes when the case ends, and skips the case unless
// the cluster has one now. Call it after creating the witness, which cannot be removed before.
func (t *T) restoresMajority() {
	const threshold = "SameSubnetThreshold" // a server may raise it for a slow store
	var was proplist.Property
	t.inVersion3(func() {
		t.needsMajority()
		was = proplist.One(threshold, proplist.SyntaxDWord, t.valueOf(t.cluster(), getCommon, threshold))
	})
	t.cleanup(func(s *Session) error {
		return errors.Join(dropOwnWitness(s), withoutCase(t.ctx, s, func(t *T) {
			if !slices.Equal(t.valueOf(t.cluster(), getCommon, threshold), was.Values[0].Data) {
				t.assign(t.cluster(), setCommon, was)
			}
		}))
	})
}

// witnessDisk returns Target.WitnessDisk, online in a new group. The case must be Alone.
func (t *T) witnessDisk() (wire.HRes, wire.HGroup) {
	name := t.worker.run.target.WitnessDisk
	t.need(name != "", "a disk for a witness")
	t.inVersion3(t.needsMajority)
	g := t.group() // before the disk is borrowed, so that the disk leaves it before it is removed
	disk := t.borrowDisk(name)
	t.offline(disk)
	t.do(&wire.ChangeResourceGroupIn{Resource: disk, Group: g})
	t.restoresMajority()
	return t.online(disk), g
}

// quorumDisk is like witnessDisk, and makes the disk the witness.
func (t *T) quorumDisk() (wire.HRes, wire.HGroup) {
	disk, g := t.witnessDisk()
	name := t.known[disk].name
	t.inVersion3(func() {
		t.do(&wire.SetQuorumResourceIn{Resource: t.resourceCalled(name), MaxQuorumLogSize: quorumWithWitness})
	})
	return disk, g
}

// quorumShare makes Target.Witness the witness, in a new group. The case must be Alone.
func (t *T) quorumShare() (wire.HRes, wire.HGroup) {
	g := t.group()
	share := t.shareWitness(g)
	t.restoresMajority()
	t.do(&wire.SetQuorumResourceIn{Resource: t.online(share), MaxQuorumLogSize: quorumWithWitness})
	return share, g
}

func witnessCases() []Case {
	const dependencyNotAllowed = Status(win32.ErrDependencyNotAllowed)
	return eachCase(alone, []Case{
		in3(customCase("a disk beside the nodes", &wire.GetQuorumResourceIn{}, func(t *T) {
			disk, _ := t.quorumDisk()
			q := t.quorumNow()
			t.equal("the size", q.MaxQuorumLogSize, uint32(quorumWithWitness))
			t.wantQuorumDisk(q, disk)
		})),
		in3(customCase("a disk gets a vote", &wire.SetQuorumResourceIn{}, diskGetsVote)),
		in2(customCase("the default size of the log", &wire.SetQuorumResourceIn{}, defaultLogSize)),
		in2(refusal(dependencyNotAllowed, "a disk with a dependent", func(t *T) *wire.SetQuorumResourceIn {
			disk, g := t.witnessDisk()
			dependent := t.resIn(g)
			t.do(&wire.AddResourceDependencyIn{Resource: dependent, DependsOn: disk})
			t.removesResource(dependent)
			return &wire.SetQuorumResourceIn{Resource: disk, MaxQuorumLogSize: diskLogSize}
		})),
		in2(refusal(dependencyNotAllowed, "of the quorum disk", func(t *T) *wire.AddResourceDependencyIn {
			disk, g := t.quorumDisk()
			provider := t.resIn(g)
			t.offline(disk) // an online dependent gets 5019
			return &wire.AddResourceDependencyIn{Resource: disk, DependsOn: provider}
		})),
		in3(refusal(Status(win32.ErrCoreResource), "with force and the witness", func(t *T) *wire.DeleteGroupIn {
			_, g := t.quorumShare()
			return &wire.DeleteGroupIn{Group: g, Force: 1}
		})),
		in3(customCase("the quorum resource still starts", &wire.PauseNodeIn{}, func(t *T) {
			share, g := t.quorumShare()
			other := t.runnable(g)
			t.offline(share)
			node := t.paused()
			t.wants("another resource", &wire.OnlineResourceIn{Resource: other}, sharingPaused)
			t.online(share)
			t.equal("the owner", t.whereabouts(share).NodeName, t.known[node].name)
		})),
	})
}

// removesResource deletes an offline resource when the case ends, before its providers leave its
// group and take it along.
func (t *T) removesResource(r wire.HRes) {
	name := t.known[r].name
	t.cleanup(func(s *Session) error {
		return withoutCase(t.ctx, s, func(t *T) { t.do(&wire.DeleteResourceIn{Resource: t.resourceCalled(name)}) })
	})
}

func (t *T) wantQuorumDisk(q wire.GetQuorumResourceOut, disk wire.HRes) {
	t.equal("that it names the disk", strings.EqualFold(q.ResourceName, t.known[disk].name), true)
	t.equal("that there is a path", q.DeviceName != "", true)
}

// diskGetsVote needs an even number of nodes, because a witness has no weight beside an odd number.
func diskGetsVote(t *T) {
	info := t.worker.run.info
	t.need(len(info.Nodes)%2 == 0 && len(info.Down)+len(info.Paused) == 0, "an even number of nodes, which are all up")
	disk, _ := t.quorumDisk()
	t.equal("that the disk is the quorum resource", strings.EqualFold(t.quorumNow().ResourceName, t.known[disk].name), true)
	t.eventually("vote of the disk and of each node", func() bool {
		var cast int
		for _, b := range t.ballots() {
			cast += int(b.cast)
		}
		return cast == len(info.Nodes)+1
	})
	checkVoters(t, codeNamed("CLUSTER_CHECK_VOTER_DOWN"))
}

func defaultLogSize(t *T) {
	disk, _ := t.witnessDisk()
	t.chooseDiskAlone(disk, 0)
	q := t.quorumNow()
	t.equal("that the log has a size", q.MaxQuorumLogSize != 0, true)
	t.wantQuorumDisk(q, disk)
}

// quorumEvents returns the event of a quorum disk that stops.
func quorumEvents() []event {
	const quorumObject, stateV2, stateV1 = 9, 1, 0x10000000
	return []event{{"QUORUM_STATE", quorumObject, stateV2, stateV1, true, func(t *T) wire.NotificationData {
		disk, _ := t.quorumDisk()
		t.offline(disk)
		return wire.NotificationData{Buffer: dword(resOffline), ObjectID: t.idOf(disk), Name: t.known[disk].name}
	}}}
}
