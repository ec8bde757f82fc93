package suite

import (
	"slices"

	"clusd/opnums/wire"
)

const (
	quorumWithWitness = 0x400   // the log size that stands for the nodes and a witness
	diskLogSize       = 4 << 20 // a log size that stands for a disk alone
	shareWitnessType  = "File Share Witness"
)

func (t *T) quorumNow() wire.GetQuorumResourceOut {
	return *ask[wire.GetQuorumResourceOut](t, &wire.GetQuorumResourceIn{})
}

func quorumCases() []Case {
	choose := func(resource func(*T) wire.HRes) func(*T) *wire.SetQuorumResourceIn {
		return func(t *T) *wire.SetQuorumResourceIn {
			t.disrupts()
			return &wire.SetQuorumResourceIn{Resource: resource(t), MaxQuorumLogSize: quorumWithWitness}
		}
	}
	get := func(*T) *wire.GetQuorumResourceIn { return &wire.GetQuorumResourceIn{} }
	return []Case{
		in3(answer("it fits the resource", get, checkQuorumAnswer)), in2(answer("a disk", get, checkQuorumAnswer)),
		alone(in3(refusal(5021, "it cannot be one", choose((*T).running)))),
		alone(in2(refused("it cannot be one", choose((*T).running), 5021, 5025))),
		alone(refusal(5004, "offline", choose(func(t *T) wire.HRes { return t.resOf(t.group(), physicalDiskType) }))),
		alone(in2(refusal(5025, "no disk", choose(func(t *T) wire.HRes { return t.online(t.shareWitness(t.group())) })))),
		alone(in3(diskInMaintenanceCase(5023))), alone(in2(diskInMaintenanceCase(5048))),
		alone(in3(customCase("a witness, and a majority again", &wire.SetQuorumResourceIn{}, witnessAndBack))),
		alone(in3(customCase("a disk alone", &wire.SetQuorumResourceIn{}, diskAloneQuorum))),
	}
}

func checkQuorumAnswer(t *T, _ *wire.GetQuorumResourceIn, q *wire.GetQuorumResourceOut) {
	const storage = 1 // CLUS_RESCLASS_STORAGE
	if q.MaxQuorumLogSize == 0 && t.dialect.Version == 3 {
		t.equal("with a majority, the resource and the path", []string{q.ResourceName, q.DeviceName}, []string{"", ""})
		return
	}
	r := ask[wire.OpenResourceOut](t, &wire.OpenResourceIn{ResourceName: q.ResourceName}).Resource
	isDisk := t.outputOnce(r, codeNamed("RESOURCE_GET_CLASS_INFO"), nil)[0] == storage
	t.equal("that there is a path", q.DeviceName != "", isDisk)
	if !isDisk && (t.dialect.Version == 2 || q.MaxQuorumLogSize != quorumWithWitness) {
		t.Errorf("the quorum resource is not of the storage class")
	}
}

func diskInMaintenanceCase(want Status) Case {
	const setMaintenance = 0x014001e6 // RESOURCE_SET_MAINTENANCE_MODE
	return refusal(want, "a disk in maintenance", func(t *T) *wire.SetQuorumResourceIn {
		t.disrupts()
		disk := t.disk()
		if _, err := t.control(disk, setMaintenance, dword(1), 0); err != nil {
			t.Fatalf("turn maintenance on: %v", err)
		}
		return &wire.SetQuorumResourceIn{Resource: disk, MaxQuorumLogSize: quorumWithWitness}
	})
}

// needsMajority skips a case that changes the quorum, unless it is one that the case can restore.
func (t *T) needsMajority() {
	t.disrupts()
	t.need(t.quorumNow().MaxQuorumLogSize == 0, "a cluster without a witness")
}

// chooseDiskAlone lets a disk decide alone, or ends the case if the server cannot do that.
func (t *T) chooseDiskAlone(disk wire.HRes, logSize uint32) {
	_, err := t.call(&wire.SetQuorumResourceIn{Resource: disk, MaxQuorumLogSize: logSize})
	if same(err, Status(5021)) {
		t.notImplemented("a quorum of one disk")
	} else if err != nil {
		t.Fatalf("%s, want success", outcome(err))
	}
}

func diskAloneQuorum(t *T) {
	t.needsMajority()
	disk := t.disk()
	t.chooseDiskAlone(disk, diskLogSize)
	defer t.do(&wire.SetQuorumResourceIn{Resource: disk})
	q := t.quorumNow()
	t.equal("that the size stands for a disk alone", q.MaxQuorumLogSize != 0 && q.MaxQuorumLogSize != quorumWithWitness, true)
	t.wantQuorumDisk(q, disk)
	checkQuorumAnswer(t, nil, &q)
}

// dropOwnWitness returns to a majority of the nodes if the quorum resource is in a group of the suite.
func dropOwnWitness(s *Session) error {
	out, err := s.call(&wire.GetQuorumResourceIn{})
	if err != nil {
		return err
	}
	name := out.(*wire.GetQuorumResourceOut).ResourceName
	if name == "" {
		return nil
	}
	if out, err = s.call(&wire.OpenResourceIn{ResourceName: name}); err != nil {
		return err
	}
	witness := out.(*wire.OpenResourceOut).Resource
	if out, err = s.call(&wire.GetResourceStateIn{Resource: witness}); err != nil {
		return err
	}
	if isOurs(name) || isOurs(out.(*wire.GetResourceStateOut).GroupName) {
		_, err = s.call(&wire.SetQuorumResourceIn{Resource: witness})
	}
	return err
}

// shareWitness creates an offline resource for Target.Witness.
func (t *T) shareWitness(g wire.HGroup) wire.HRes {
	share := t.worker.run.target.Witness
	t.need(share != "", "a share for a witness")
	r := t.resOf(g, shareWitnessType)
	t.assign(r, setPrivate, text("SharePath", share))
	return r
}

// witnessAndBack makes a file share the witness, tries what a witness must refuse, and removes it.
func witnessAndBack(t *T) {
	const core = 1 // CLUS_FLAG_CORE
	flags := codeNamed("RESOURCE_GET_FLAGS")
	t.needsMajority()
	g := t.group()
	witness, other := t.shareWitness(g), t.runnable(g)
	t.restoresMajority()
	choose := &wire.SetQuorumResourceIn{Resource: t.online(witness), MaxQuorumLogSize: quorumWithWitness}
	t.do(&wire.AddResourceDependencyIn{Resource: other, DependsOn: witness})
	t.wants("with a dependent", choose, Status(5069))
	t.do(&wire.RemoveResourceDependencyIn{Resource: other, DependsOn: witness})

	t.do(choose)
	t.equal("the quorum", t.quorumNow(), wire.GetQuorumResourceOut{ResourceName: t.known[witness].name, MaxQuorumLogSize: quorumWithWitness})
	t.equal("that the witness is a core resource", t.dwordOutput(witness, flags)&core != 0, true)
	checkVoters(t, codeNamed("CLUSTER_CHECK_VOTER_DOWN"))
	checkVoters(t, codeNamed("CLUSTER_CHECK_VOTER_EVICT"))
	t.wants("on the witness", t.resExpression(other, "[%s]", witness), Status(5069))
	t.online(other)
	t.wants("of the witness", &wire.AddResourceDependencyIn{Resource: witness, DependsOn: other}, Status(5069))
	t.wantNotInStorageGroup(witness, g)

	t.do(&wire.SetQuorumResourceIn{Resource: witness, DeviceName: "ignored"})
	t.equal("the quorum afterwards", t.quorumNow(), wire.GetQuorumResourceOut{})
	t.equal("that the former witness is a core resource", t.dwordOutput(witness, flags)&core != 0, false)
}

// wantNotInStorageGroup checks that the witness cannot move from g to the group of available disks.
func (t *T) wantNotInStorageGroup(witness wire.HRes, g wire.HGroup) {
	out, err := t.call(&wire.OpenGroupIn{GroupName: "Available Storage"})
	t.need(err == nil, "the group Available Storage")
	storage := out.(*wire.OpenGroupOut).Group
	owner := t.groupNow(storage).NodeName
	t.need(slices.Contains(t.worker.run.info.Nodes, owner), "the group Available Storage on a node that is up")
	if t.groupNow(g).NodeName != owner {
		t.move(g, t.node(owner))
	}
	t.untilOnline(g)
	t.wants("to the available storage", &wire.ChangeResourceGroupIn{Resource: witness, Group: storage}, Status(5928))
	t.wants("to the available storage", &wire.ChangeResourceGroupExIn{Resource: witness, Group: storage}, Status(5928))
	if t.whereabouts(witness).GroupName != t.known[g].name {
		t.do(&wire.ChangeResourceGroupIn{Resource: witness, Group: g})
	}
}
