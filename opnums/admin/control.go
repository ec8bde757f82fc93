package admin

import (
	"cmp"
	"slices"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/bulk"
	"clusd/internal/api/control"
	"clusd/internal/api/reason"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// ControlModifies is the bit that marks a control code as modifying. Such a code requires LevelAll
// ([MS-CMRP] 3.1.4).
const ControlModifies = control.Modifies

// ControlInfo describes a control code that the cluster implements itself.
type ControlInfo struct {
	Name         string // its name in the specification; empty for a code that only clusd has
	NeedsAll     bool   // it requires LevelAll even if it lacks the ControlModifies bit
	NeedsBackup  bool   // it requires LevelBackup
	Action       string // if set, what the audit log calls it; such a code is always audited
	EmptyBuffer  bool   // in version 3, it succeeds if the client's output buffer has size 0
	ExactBuffer  bool   // the client's output buffer must have exactly the size of the output
	ChecksBuffer bool   // it changes nothing if its output would not fit
}

// Controls returns the control codes of a class of objects. Class 0 is the cluster.
func Controls(class schema.Class) map[uint32]ControlInfo {
	codes := make(map[uint32]ControlInfo)
	for _, r := range controlRows(class) {
		codes[r.code] = ControlInfo{r.name, r.all, r.backup, r.action, r.emptyBuffer, r.exactBuffer, r.checksBuffer}
	}
	return codes
}

func controlRows(class schema.Class) []controlRow {
	rows := slices.Concat(commonControls(class), ownControls(class), maintenanceControls(class), backupControls(class), keyControls(class), diskControls(class),
		witnessControls(class), fenceControls(class), failureControls(class), fileServerControls(class), domainControls(class), recordingControls(class))
	for i := range rows {
		if r := &rows[i]; r.name == "" { // a code that only clusd has
			if r.own.Code == 0 {
				r.own, _ = control.Find(r.code)
			}
			r.all = r.own.Access == control.All && r.code&ControlModifies == 0
			r.backup, r.action = r.own.Access == control.Backup, r.own.Action
			if r.own.Access == control.AllUnaudited {
				r.run = requiringAll(r.run)
			}
		}
	}
	return rows
}

// requiringAll makes a code require LevelAll. Unlike controlRow.all, it audits only refusals.
func requiringAll(run func(*controlOp) ([]byte, error)) func(*controlOp) ([]byte, error) {
	return func(x *controlOp) ([]byte, error) {
		var opened []Object
		if x.class != 0 { // the cluster has no Object with a level
			opened = append(opened, x.target)
		}
		if err := x.require(clusdb.StateReadOnly, LevelAll, opened...); err != nil {
			return nil, err
		}
		return run(x)
	}
}

// ControlRequest is a control code with its target and input ([MS-CMRP] 3.1.4.3).
type ControlRequest struct {
	// Target is the object to act on. The zero Object is the cluster. For a resource type only
	// Class and ID, which is the name of the type, are used.
	Target Object

	// Node, if set, is the node that must answer, and it must be active. It matters only for codes
	// that a resource type answers; all nodes give the same answer to the others.
	Node *Object

	Code  uint32
	Input []byte

	// OutputSize is the size of the client's output buffer. The output is not truncated to it, but
	// a few codes choose the format of their output by it.
	OutputSize uint32
}

// Control executes a control code and returns its output.
func (s *Session) Control(r ControlRequest) ([]byte, error) {
	s.AskControl(r)
	class := r.Target.Class
	if int(class) >= len(s.controls.rows) {
		return nil, win32.ErrInvalidFunction
	}
	row, known := s.controls.rows[class][r.Code]
	if !known && (class == schema.ClassResource || class == schema.ClassResourceType) && isVendorCode(class, r.Code) {
		row, known = handledByType(anyType), true
	}
	if err := s.requireControl(&r, r.Code&ControlModifies != 0 || row.all); err != nil {
		return nil, err
	}
	if row.backup {
		if err := s.require(clusdb.StateReadOnly, LevelBackup); err != nil {
			return nil, err
		}
	}
	var data []byte
	x := controlOp{Session: s, target: r.Target, via: r.Node, code: r.Code, in: r.Input, outputSize: r.OutputSize, class: class}
	if out, answered, err := x.controlShown(); answered {
		return out, err
	}
	if err := x.completeDisk(&row); err != nil {
		return nil, err
	}
	run := func(tx *registry.Tx) error {
		x.tx = tx
		var err error
		if x.entry, err = s.controlTarget(tx, &r, known); err != nil {
			return err
		}
		if !known {
			return win32.ErrInvalidFunction
		}
		data, err = row.run(&x)
		return err
	}
	var err error
	if r.Code&ControlModifies != 0 && row.then == nil {
		err = s.Update(run)
	} else {
		err = s.View(run)
	}
	if err == nil && row.then != nil {
		x.tx = nil
		data, err = row.then(&x)
	}
	if err = cmp.Or(err, x.warning); err != nil {
		return nil, err
	}
	return data, nil
}

// requireControl checks the caller's access for a control request. The cluster and resource types
// have no Object with a level, so the security descriptor decides for them.
func (s *Session) requireControl(r *ControlRequest, all bool) error {
	check := s.requireRead
	if all {
		check = s.requireAll
	}
	var err error
	if r.Target.Class == 0 || r.Target.Class == schema.ClassResourceType {
		err = check()
	} else {
		err = check(r.Target)
	}
	if err != nil || r.Node == nil {
		return err
	}
	return check(*r.Node)
}

// controlOp is the state of one running control code.
type controlOp struct {
	*Session
	target Object  // the object as the caller opened it
	via    *Object // the node that must answer; nil if any may

	tx         *registry.Tx
	code       uint32
	in         []byte
	outputSize uint32       // the size of the client's buffer
	*entry                  // the object; nil for the cluster
	class      schema.Class // 0 for the cluster

	planned *bulk.Object // set by control.CheckObjects; entry has no key if the object does not exist yet

	warning error             // a status to return although the change succeeded
	request *failover.Request // the request for the engine
	host    uint32            // the node whose handler must answer; 0 means any
}

// controlRow implements one control code for one class. run returns the output. It runs in an
// update if the code modifies and there is no then; otherwise it runs in a view.
type controlRow struct {
	code         uint32
	name         string // as in the specification, without CLUSCTL_ and, for common codes, the class; empty for clusd's own
	run          func(*controlOp) ([]byte, error)
	then         func(*controlOp) ([]byte, error) // optional; runs after the transaction and replaces the output
	all          bool                             // see ControlInfo.NeedsAll
	backup       bool                             // see ControlInfo.NeedsBackup
	action       string                           // see ControlInfo.Action
	emptyBuffer  bool                             // see ControlInfo.EmptyBuffer
	exactBuffer  bool                             // see ControlInfo.ExactBuffer
	checksBuffer bool                             // see ControlInfo.ChecksBuffer

	own      control.Row                           // set for a code that only clusd has
	describe func(target string, in []byte) string // if set, it replaces an entry in controlActions
}

// controlTable holds the control codes of each class. Class 0 is the cluster.
type controlTable struct {
	rows [schema.ClassAffinityRule]map[uint32]controlRow

	times reportedTimes
}

func newControlTable() *controlTable {
	t := new(controlTable)
	for class := range t.rows {
		t.rows[class] = make(map[uint32]controlRow)
		for _, r := range controlRows(schema.Class(class)) {
			t.rows[class][r.code] = r
		}
	}
	return t
}

// controlTarget checks the answering node and returns the object of a control request, or nil for
// the cluster.
func (s *Session) controlTarget(tx *registry.Tx, r *ControlRequest, known bool) (*entry, error) {
	if r.Node != nil {
		n, err := s.node(tx, *r.Node)
		if err != nil {
			return nil, err
		}
		if here, err := s.active(tx, n); err != nil || !here {
			return nil, cmp.Or(err, reason.Start.Node(n.Name).Errorf(win32.ErrHostNodeNotAvailable, "node %q is down: start it, or ask another node", n.Name))
		}
	}
	switch r.Target.Class { //nolint:exhaustive // the other classes are opened as objects
	case 0:
		return nil, nil
	case schema.ClassResourceType:
		t, err := s.lookup(tx, schema.ClassResourceType, r.Target.ID)
		if err != nil || known {
			return t, err
		}
		hosts, err := s.hosts(tx, t)
		// An unknown code belongs to the type's handler. Clients expect every type to have a
		// handler, except for the optional types of Windows.
		if of := s.types.of(r.Target.ID); err == nil && len(hosts) == 0 && of.Name != "" && !of.present {
			err = win32.ErrClusterRestypeNotSupported
		}
		return t, err
	}
	return s.entry(tx, r.Target)
}

// text decodes an input that is a string.
func (x *controlOp) text() (string, error) {
	s, n := proplist.Text(x.in)
	if n == 0 {
		return "", win32.ErrInvalidData
	}
	return s, nil
}

// inTurn makes the step then of a CPU-intensive code run in a view, once it is the client's turn.
func (r controlRow) inTurn() controlRow {
	run := r.then
	r.then = func(x *controlOp) (out []byte, err error) {
		if err = x.client.TakeTurn(); err != nil {
			return nil, err
		}
		err = x.View(func(tx *registry.Tx) (failed error) {
			x.tx = tx
			out, failed = run(x)
			return failed
		})
		return out, err
	}
	return r
}

// none implements a code that succeeds without output.
func none(*controlOp) ([]byte, error) { return nil, nil }

// refuse implements a code for a feature that clusd lacks.
func refuse(with win32.Status) func(*controlOp) ([]byte, error) {
	return func(*controlOp) ([]byte, error) { return nil, with }
}

// stringOutput implements a code whose output is a string.
func stringOutput(of func(*controlOp) (string, error)) func(*controlOp) ([]byte, error) {
	return func(x *controlOp) ([]byte, error) {
		s, err := of(x)
		return registry.EncodeSZ(s), err
	}
}

// dwordOutput implements a code whose output is a DWORD.
func dwordOutput(of func(*controlOp) (uint32, error)) func(*controlOp) ([]byte, error) {
	return func(x *controlOp) ([]byte, error) {
		n, err := of(x)
		return registry.EncodeDWord(n), err
	}
}
