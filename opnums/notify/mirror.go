package notify

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"clusd/clusdb"
	"clusd/failover"
	"clusd/failover/detect"
	"clusd/failover/engine"
	"clusd/opnums/admin"
	"clusd/opnums/property"
)

// mirror is what events say about objects, as of one index: names, places and states. It is kept beside the database because
// the change that deletes an object must still be told with its name, and so that a change becomes events without a read.
//
// It is a function of the changes alone: mirrors of all nodes make the same events of the same change, in the same order.
type mirror struct {
	schemas    property.Schemas
	containers map[clusdb.KeyID]clusdb.Class
	byKey      map[clusdb.KeyID]*mirrorObject                         // also by the key of the private properties
	byID       [clusdb.ClassAffinityRule + 1]map[string]*mirrorObject // folded ids
	holders    map[string]string                                      // folded id of a resource: id of its group
	root       mirrorObject                                           // the cluster itself
	quorumKey  clusdb.KeyID
	quorum     string // id of the quorum resource
}

// thing is an object of the mirror.
type mirrorObject struct {
	class       clusdb.Class // 0: the cluster
	key, params clusdb.KeyID
	id, name    string
	kind        string   // of a resource: its type
	list        []string // of a group: its resources; of a group set: its groups
	holder      string   // of a resource: its group; of an interface: its node
	needs       []string // ids of what it depends on
	groupType   uint32
	state       uint32
	sequence    uint32
	owner       uint32            // of a group: the node that the engine has given it; 0: none yet
	home        uint32            // of a group: the node where it was made, or last moved to
	on          string            // of a group: the id of its host, after the last change
	times       map[string]uint32 // of a type: what its resources have without their own, in ms by folded name; 0: nothing

	shown map[string]string // properties that follow from live records, unless they have their defaults: data by name

	bits uint64 // of a resource or node: the StatusInformation that the engine gives it

	level, minor uint32 // of the cluster: its version

	// Of a resource.
	at     failover.Place // where it may be running
	status engine.Status  // what its host said last

	// Of a node.
	up, paused  bool
	incarnation uint64
	gossipBits  uint32 // the StatusInformation that gossip gives it
}

func newMirror(s property.Schemas) *mirror {
	m := &mirror{
		schemas: s, containers: make(map[clusdb.KeyID]clusdb.Class), byKey: make(map[clusdb.KeyID]*mirrorObject), holders: map[string]string{},
	}
	for class := range m.byID {
		m.byID[class] = map[string]*mirrorObject{}
	}
	m.root = mirrorObject{key: clusdb.Root}
	m.byKey[clusdb.Root] = &m.root
	return m
}

// loadMirror reads the mirror from the database as it is at the index of tx.
func loadMirror(tx *clusdb.Tx, s property.Schemas) (*mirror, error) {
	m := newMirror(s)
	err := m.replayKey(tx, clusdb.Root, nil, func(name string) bool { return classOf(name) != 0 || m.isOther(name) }, 0)
	if err != nil {
		return nil, fmt.Errorf("mirror: %w", err)
	}
	states, err := tx.NodeStates()
	if err != nil {
		return nil, fmt.Errorf("mirror: %w", err)
	}
	for _, n := range states {
		kind := clusdb.NodeDown
		if n.Up {
			kind = clusdb.NodeUp
		}
		m.note(nil, &clusdb.ChangeOp{Kind: kind, Node: n.Node, Incarnation: n.Incarnation}, 0)
	}
	for v, err := range tx.Volatiles("") {
		if err != nil {
			return nil, fmt.Errorf("mirror: %w", err)
		}
		m.note(nil, &clusdb.ChangeOp{Kind: clusdb.VolatileSet, Value: clusdb.Value{Name: v.Name, Data: slices.Clone(v.Data)}}, v.Changed)
	}
	for _, g := range m.byID[clusdb.ClassGroup] {
		g.on = m.host(g)
	}
	return m, nil
}

func (*mirror) isOther(name string) bool {
	return clusdb.SameName(name, clusdb.KeyQuorum) || clusdb.SameName(name, clusdb.KeyParameters)
}

// replayKey notes a key and what is below it as if it were made just now.
func (m *mirror) replayKey(tx *clusdb.Tx, id clusdb.KeyID, above []clusdb.KeyID, follow func(string) bool, depth int) error {
	for v, err := range tx.Values(id) {
		if err != nil {
			return err
		}
		v.Data = slices.Clone(v.Data)
		m.note(nil, &clusdb.ChangeOp{Kind: clusdb.ValueSet, Key: id, Ancestors: above, Value: v}, 0)
	}
	const objectDepth = 3 // root, container, object, Parameters
	if depth == objectDepth {
		return nil
	}
	below := append([]clusdb.KeyID{id}, above...)
	for k, err := range tx.SubKeys(id) {
		if err != nil {
			return err
		}
		if depth == 0 && !follow(k.Name) || depth == 2 && !clusdb.SameName(k.Name, clusdb.KeyParameters) {
			continue
		}
		m.note(nil, &clusdb.ChangeOp{Kind: clusdb.KeyCreated, Key: k.ID, Ancestors: below, Path: k.Name}, 0)
		if err := m.replayKey(tx, k.ID, below, follow, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// classOf is the class whose objects a key below the root contains; 0: none.
func classOf(name string) clusdb.Class {
	for class := clusdb.ClassNode; class <= clusdb.ClassAffinityRule; class++ {
		if clusdb.SameName(class.Container(), name) {
			return class
		}
	}
	return 0
}

// lastName is the last part of a path.
func lastName(path string) string { return path[strings.LastIndexByte(path, '\\')+1:] }

func (m *mirror) find(class clusdb.Class, id string) *mirrorObject {
	return m.byID[class][clusdb.FoldName(id)]
}

// things lists the objects of a class in order of their ids.
func (m *mirror) objects(class clusdb.Class) []*mirrorObject {
	var list []*mirrorObject
	for _, t := range m.byID[class] {
		list = append(list, t)
	}
	slices.SortFunc(list, func(a, b *mirrorObject) int {
		if class == clusdb.ClassNode { // their ids are numbers
			return int(number32(a.id)) - int(number32(b.id))
		}
		return strings.Compare(clusdb.FoldName(a.id), clusdb.FoldName(b.id))
	})
	return list
}

func number32(s string) uint32 {
	n, _ := strconv.ParseUint(s, 10, 32)
	return uint32(n)
}

// host is the id of the node that hosts a group, as opnum 45 tells it.
func (m *mirror) host(g *mirrorObject) string {
	if g == nil {
		return ""
	}
	if g.owner != failover.NodeNone {
		return strconv.FormatUint(uint64(g.owner), 10)
	}
	if n := m.find(clusdb.ClassNode, strconv.FormatUint(uint64(g.home), 10)); n != nil && n.up {
		return n.id
	}
	nodes := m.objects(clusdb.ClassNode)
	for _, n := range nodes {
		if n.up {
			return n.id
		}
	}
	if len(nodes) > 0 {
		return nodes[0].id
	}
	return ""
}

// note brings the mirror forward by one operation of a change. What an object event needs is gathered in t; nil: the mirror is
// being loaded.
func (m *mirror) note(t *changeSet, o *clusdb.ChangeOp, index uint64) {
	switch o.Kind {
	case clusdb.KeyCreated:
		m.created(t, o)
	case clusdb.KeyDeleted:
		m.deleted(t, o)
	case clusdb.ValueSet, clusdb.ValueDeleted:
		m.value(t, o)
	case clusdb.SecuritySet, clusdb.Asked:
	case clusdb.VolatileSet, clusdb.VolatileDeleted:
		m.volatile(t, o, index)
	case clusdb.VolatilesCleared:
		for _, r := range liveRecords {
			for _, x := range m.objects(r.class) {
				r.note(m, t, x, nil, 0)
			}
		}
	case clusdb.NodeUp, clusdb.NodeDown:
		if x := m.find(clusdb.ClassNode, strconv.FormatUint(uint64(o.Node), 10)); x != nil {
			m.member(t, x, o.Kind == clusdb.NodeUp, x.paused, o.Incarnation)
		}
	}
}

// restState is the state of an object that has no live record.
func (x *mirrorObject) defaultState() uint32 {
	switch x.class { //nolint:exhaustive // the others have none
	case clusdb.ClassGroup:
		return failover.GroupOffline
	case clusdb.ClassResource:
		return failover.ResourceOffline
	case clusdb.ClassNetwork:
		return admin.NetworkUp
	case clusdb.ClassNetInterface:
		return admin.InterfaceNumber[detect.InterfaceUp]
	case clusdb.ClassNode:
		return admin.NodeDown
	}
	return 0
}

func (m *mirror) created(t *changeSet, o *clusdb.ChangeOp) {
	name := lastName(o.Path)
	switch above := o.Ancestors; {
	case len(above) == 1 && clusdb.SameName(name, clusdb.KeyQuorum):
		m.quorumKey = o.Key
	case len(above) == 1 && clusdb.SameName(name, clusdb.KeyParameters):
		m.root.params = o.Key
		m.byKey[o.Key] = &m.root
	case len(above) == 1 && classOf(name) != 0:
		m.containers[o.Key] = classOf(name)
	case len(above) == 2 && m.containers[above[0]] != 0:
		x := &mirrorObject{class: m.containers[above[0]], key: o.Key, id: name}
		x.state = x.defaultState()
		if x.class == clusdb.ClassResourceType {
			x.name = name // the value Name is for people
		}
		m.byKey[o.Key] = x
		m.byID[x.class][clusdb.FoldName(x.id)] = x
		if x.class == clusdb.ClassResource {
			x.holder = m.holders[clusdb.FoldName(x.id)]
		}
		t.of(x).created = true
	case len(above) == 3 && clusdb.SameName(name, clusdb.KeyParameters) && m.byKey[above[0]] != nil:
		x := m.byKey[above[0]]
		x.params = o.Key
		m.byKey[o.Key] = x
	}
}

func (m *mirror) deleted(t *changeSet, o *clusdb.ChangeOp) {
	delete(m.containers, o.Key)
	x := m.byKey[o.Key]
	if x == nil || x == &m.root {
		delete(m.byKey, o.Key)
		return
	}
	delete(m.byKey, o.Key)
	if o.Key == x.params {
		x.params = 0
		return
	}
	t.of(x).deleted = true
	if x.up && t != nil { // it goes down when it has read that it was evicted: then nobody knows it any more
		t.membership = true
	}
	if id := clusdb.FoldName(x.id); m.byID[x.class][id] == x {
		delete(m.byID[x.class], id)
	}
	m.depend(t, t.of(x), nil)
}

// member notes the state of a node. Its sequence number follows from the state alone: a run of a node has one incarnation.
func (m *mirror) member(t *changeSet, x *mirrorObject, up, paused bool, incarnation uint64) {
	was := x.up
	x.up, x.paused, x.incarnation = up, paused, incarnation
	state := uint32(admin.NodeUp)
	x.sequence = admin.NodeSequence(up, paused, incarnation)
	switch {
	case !up:
		state = admin.NodeDown
	case paused:
		state = admin.NodePaused
	}
	if state != x.state || was != up {
		t.of(x).stateChanged = true
		x.state = state
	}
	if was != up && t != nil {
		t.membership = true
	}
}

// valueTexts gives the strings of a value that is a list.
func valueTexts(v clusdb.Value) []string {
	if v.Type != clusdb.TypeMultiSZ {
		return nil
	}
	return clusdb.DecodeMultiSZ(v.Data)
}

func valueText(v clusdb.Value) string {
	if v.Type != clusdb.TypeSZ && v.Type != clusdb.TypeExpandSZ {
		return ""
	}
	return clusdb.DecodeSZ(v.Data)
}

func valueNumber(v clusdb.Value) uint32 {
	if v.Type != clusdb.TypeDWord || len(v.Data) != 4 {
		return 0
	}
	return uint32(v.Data[0]) | uint32(v.Data[1])<<8 | uint32(v.Data[2])<<16 | uint32(v.Data[3])<<24
}
