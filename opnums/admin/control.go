package admin

import (
	"cmp"

	"clusd/clusdb"
	"clusd/failover"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// ControlModifies is the bit of a control code that changes something: it takes All ([MS-CMRP] 3.1.4).
const ControlModifies = 0x00400000

// ControlInfo describes a control code that the cluster implements itself.
type ControlInfo struct {
	Name        string // its name in the specification; empty for a code that only clusd has
	NeedsAll    bool   // it requires LevelAll even if it lacks the ControlModifies bit
	EmptyBuffer bool   // it succeeds if the client's output buffer has size 0
	ExactBuffer bool   // the client's output buffer must have exactly the size of the output
}

// Controls returns the control codes of a class of objects. Class 0 is the cluster.
func Controls(class clusdb.Class) map[uint32]ControlInfo {
	codes := make(map[uint32]ControlInfo)
	for _, r := range append(commonControls(class), ownControls(class)...) {
		codes[r.code] = ControlInfo{r.name, r.all, r.emptyBuffer, r.exactBuffer}
	}
	return codes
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
	class := r.Target.Class
	if int(class) >= len(s.controls.rows) {
		return nil, win32.ErrInvalidFunction
	}
	row, known := s.controls.rows[class][r.Code]
	if !known && (class == clusdb.ClassResource || class == clusdb.ClassResourceType) && isVendorCode(class, r.Code) {
		row, known = handledByType(anyType), true
	}
	if err := s.requireControl(&r, r.Code&ControlModifies != 0 || row.all); err != nil {
		return nil, err
	}
	var data []byte
	x := controlOp{Session: s, target: r.Target, via: r.Node, code: r.Code, in: r.Input, outputSize: r.OutputSize, class: class}
	run := func(tx *clusdb.Tx) error {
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
	if r.Target.Class == 0 || r.Target.Class == clusdb.ClassResourceType {
		err = check()
	} else {
		err = check(r.Target)
	}
	if err != nil || r.Node == nil {
		return err
	}
	return check(*r.Node)
}

// controlled is one control code at work: the call and what it is about.
type controlOp struct {
	*Session
	target Object  // the object as the caller opened it
	via    *Object // the node that must answer; nil if any may

	tx         *clusdb.Tx
	code       uint32
	in         []byte
	outputSize uint32       // octets of the client's buffer
	*entry                  // the object; nil: the cluster
	class      clusdb.Class // of the object; 0: the cluster

	compared bool   // with other resources, which have nothing that the new properties claim
	runsWith string // valueRunsWith to write; "": none

	warning error             // what the client is told although all went well; nil: nothing
	request *failover.Request // what the engine shall do
	host    uint32            // id of the node whose handler shall answer; 0: any that can
}

// controlRow is what a control code of a class does. It reads, unless its code modifies; then it has an Update. What it
// returns is the output.
type controlRow struct {
	code        uint32
	name        string // in the specification, after CLUSCTL_, and without the class where all have the code; "": it is this server's own
	run         func(*controlOp) ([]byte, error)
	then        func(*controlOp) ([]byte, error) // after run, without the transaction; its output counts. nil: nothing
	all         bool                             // takes All although the code does not modify
	emptyBuffer bool                             // succeeds with a buffer of no octets
	exactBuffer bool                             // wants a buffer of the size of the output, and no larger one
}

// controlTable has the rows of each class; 0 is the cluster.
type controlTable struct {
	rows [clusdb.ClassAffinityRule]map[uint32]controlRow

	times reportedTimes
}

func newControlTable() *controlTable {
	t := new(controlTable)
	for class := range t.rows {
		t.rows[class] = make(map[uint32]controlRow)
		for _, r := range append(commonControls(clusdb.Class(class)), ownControls(clusdb.Class(class))...) {
			t.rows[class][r.code] = r
		}
	}
	return t
}

// controlTarget finds the object of a control method; nil for the cluster.
func (s *Session) controlTarget(tx *clusdb.Tx, r *ControlRequest, known bool) (*entry, error) {
	if r.Node != nil {
		n, err := s.node(tx, *r.Node)
		if err != nil {
			return nil, err
		}
		if here, err := s.active(tx, n); err != nil || !here {
			return nil, cmp.Or(err, error(win32.ErrHostNodeNotAvailable))
		}
	}
	switch r.Target.Class { //nolint:exhaustive // the others have handles
	case 0:
		return nil, nil
	case clusdb.ClassResourceType:
		t, err := s.lookup(tx, clusdb.ClassResourceType, r.Target.ID)
		if err != nil || known {
			return t, err
		}
		hosts, err := s.hosts(tx, t)
		// Codes that are not the cluster's are its handler's. Clients expect one of all types but those of Windows that need not be installed.
		if of := s.types.of(r.Target.ID); err == nil && len(hosts) == 0 && of.Name != "" && !of.present {
			err = win32.ErrClusterRestypeNotSupported
		}
		return t, err
	}
	return s.entry(tx, r.Target)
}

// text gives the input of a code that takes a string.
func (x *controlOp) text() (string, error) {
	s, n := proplist.Text(x.in)
	if n == 0 {
		return "", win32.ErrInvalidData
	}
	return s, nil
}

// none is the answer of codes that say nothing but that they were done.
func none(*controlOp) ([]byte, error) { return nil, nil }

// refuse is the answer of codes for what this cluster does not have.
func refuse(with win32.Status) func(*controlOp) ([]byte, error) {
	return func(*controlOp) ([]byte, error) { return nil, with }
}

// said makes a code of a function that gives a string.
func stringOutput(of func(*controlOp) (string, error)) func(*controlOp) ([]byte, error) {
	return func(x *controlOp) ([]byte, error) {
		s, err := of(x)
		return clusdb.EncodeSZ(s), err
	}
}

// counted makes a code of a function that gives a number.
func dwordOutput(of func(*controlOp) (uint32, error)) func(*controlOp) ([]byte, error) {
	return func(x *controlOp) ([]byte, error) {
		n, err := of(x)
		return clusdb.EncodeDWord(n), err
	}
}
