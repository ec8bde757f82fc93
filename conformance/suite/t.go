package suite

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

// T is the state of one case running in one dialect: its session and the objects that it created.
type T struct {
	*Session

	ctx           context.Context // of the run, for connections
	worker        *worker
	known         map[any]object
	undo          []func(janitor *Session) error
	faults        []string
	lacks         string     // the missing prerequisite, if the case was skipped
	unimplemented bool       // lacks is a function of the server
	windowsNote   string     // the source which says that Windows lacks the function too
	waiting       []*Session // additional sessions, closed when the case ends
	calls         callSet    // the requests by which the case judges the server
	afterRestart  func(*T)   // the rest of a case that spans a restart of the cluster
}

// object identifies the object behind a handle.
type object struct {
	kind any // a zero handle of the type
	name string
}

// stop is the panic value that aborts a case.
type stop struct{}

// Errorf records a failure. The case continues.
func (t *T) Errorf(format string, args ...any) {
	t.faults = append(t.faults, fmt.Sprintf(format, args...))
}

// Fatalf records a failure and aborts the case.
func (t *T) Fatalf(format string, args ...any) {
	t.Errorf(format, args...)
	panic(stop{})
}

// need skips the case, naming the prerequisite what, unless there is true.
func (t *T) need(there bool, what string) {
	if !there {
		t.lacks = what
		panic(stop{})
	}
}

// notImplemented ends a case whose valid request has shown that the server lacks a function.
func (t *T) notImplemented(function string) {
	t.unimplemented = true
	t.need(false, function)
}

// disrupts skips the case unless the cluster may be disrupted. A case calls it before it asks to
// change an object that it did not create, even if it expects a refusal: the server may be wrong.
func (t *T) disrupts() { t.need(t.worker.run.target.expendable(), "a cluster that may be disrupted") }

// ask makes a call that must succeed.
func ask[Out any](t *T, in any) *Out { return askOn[Out](t, t.Session, in) }

func askOn[Out any](t *T, s *Session, in any) *Out {
	out, err := s.call(in)
	if err != nil {
		t.Fatalf("%s: %v", of(in).API, err)
	}
	return out.(*Out)
}

// do makes a call that must succeed, and discards the response.
func (t *T) do(in any) {
	if _, err := t.call(in); err != nil {
		t.Fatalf("%s: %v", of(in).API, err)
	}
}

// wants checks that a call ends with want: nil, a Status or an msrpc.Fault. It returns the
// response, which is nil after a fault.
func (t *T) wants(what string, in any, want error) any {
	out, err := t.call(in)
	if !same(err, want) {
		t.Errorf("%s%s: %s, want %s", prefixed(what), of(in).API, outcome(err), outcome(want))
	}
	return out
}

func prefixed(what string) string {
	if what == "" {
		return ""
	}
	return what + ": "
}

func same(err, want error) bool { return errors.Is(err, want) }

func outcome(err error) string {
	if err == nil {
		return "success"
	}
	return err.Error()
}

// equal checks a part of an answer.
func (t *T) equal(what string, got, want any) {
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s is %v, want %v", what, got, want)
	}
}

// name returns a unique name that is short enough for every kind of object.
func (t *T) name(what string) string {
	return fmt.Sprintf("%s%s-%d", Prefix, what, t.worker.run.names.Add(1))
}

// cleanup registers a function to run when the case ends, on a version 3 session.
func (t *T) cleanup(undo func(janitor *Session) error) { t.undo = append(t.undo, undo) }

// Fixtures. Each returns a handle with full access.

func (t *T) cluster() wire.HCluster {
	h := ask[wire.OpenClusterOut](t, &wire.OpenClusterIn{}).Cluster
	t.known[h] = object{wire.HCluster{}, ""}
	return h
}

func (t *T) group() wire.HGroup {
	name := t.groupName()
	h := ask[wire.CreateGroupOut](t, &wire.CreateGroupIn{GroupName: name}).Group
	t.known[h] = object{wire.HGroup{}, name}
	return h
}

// removeGroup removes a group and its resources, if it exists.
func removeGroup(s *Session, name string) error {
	out, err := s.call(&wire.OpenGroupIn{GroupName: name})
	if same(err, Status(5013)) {
		return nil
	}
	if err != nil {
		return err
	}
	g := out.(*wire.OpenGroupOut).Group
	if _, err = s.call(&wire.DeleteGroupIn{Group: g, Force: 1}); same(err, Status(5012)) {
		err = nil // an earlier attempt that timed out has deleted it
	}
	_, closed := s.call(&wire.CloseGroupIn{Group: g})
	return errors.Join(err, closed)
}

// genericApp is a resource type that every cluster has, and whose resources can always be deleted.
const genericApp = "Generic Application"

// res creates a resource in a new group.
func (t *T) res() wire.HRes { return t.resIn(t.group()) }

func (t *T) resIn(g wire.HGroup) wire.HRes { return t.resOf(g, genericApp) }

func (t *T) resOf(g wire.HGroup, kind string) wire.HRes {
	name := t.name("resource")
	h := ask[wire.CreateResourceOut](t, &wire.CreateResourceIn{Group: g, ResourceName: name, ResourceType: kind}).Resource
	t.known[h] = object{wire.HRes{}, name}
	return h
}

func (t *T) idOf(r wire.HRes) string {
	return ask[wire.GetResourceIDOut](t, &wire.GetResourceIDIn{Resource: r}).ID
}

// runnable creates an offline resource that can be brought online.
func (t *T) runnable(g wire.HGroup) wire.HRes {
	program := t.worker.run.target.Program
	t.need(program != "", "a program for resources")
	r := t.resIn(g)
	t.assign(r, setPrivate, proplist.One("CommandLine", proplist.SyntaxSZ, proplist.AppendText(nil, program)))
	return r
}

// assign sets properties with the given control function.
func (t *T) assign(on any, function uint32, list ...proplist.Property) {
	if _, err := t.control(on, objectOf(on)<<24|function, proplist.Append(nil, list), 0); err != nil && !same(err, Status(5024)) {
		t.Fatalf("set %s: %v", list[0].Name, err)
	}
}

// online brings a resource online and waits for it.
func (t *T) online(r wire.HRes) wire.HRes {
	t.begin(&wire.OnlineResourceIn{Resource: r})
	t.until(r, resOnline)
	return r
}

// offline takes a resource offline and waits for it.
func (t *T) offline(r wire.HRes) {
	t.begin(&wire.OfflineResourceIn{Resource: r})
	t.until(r, resOffline)
}

// begin sends a request that may complete asynchronously.
func (t *T) begin(in any) {
	if _, err := t.call(in); err != nil && !same(err, Status(997)) {
		t.Fatalf("%s: %s, want success or status 997", of(in).API, outcome(err))
	}
}

// running returns an online resource in a new group.
func (t *T) running() wire.HRes { return t.online(t.runnable(t.group())) }

// States of resources ([MS-CMRP] 3.1.4.2.13).
const (
	resOnline         uint32 = 2
	resOffline        uint32 = 3
	resFailed         uint32 = 4
	resOfflinePending uint32 = 0x82
)

// until waits for a state of a resource.
func (t *T) until(r wire.HRes, state uint32) {
	t.eventually(fmt.Sprintf("resource in state %d", state), func() bool {
		return ask[wire.GetResourceStateOut](t, &wire.GetResourceStateIn{Resource: r}).State == state
	})
}

// eventually polls until there returns true, and fails the case on timeout.
func (t *T) eventually(what string, there func() bool) {
	t.soon(what, func() bool {
		if there() {
			return true
		}
		time.Sleep(5 * time.Millisecond)
		return false
	})
}

// soon is like eventually but does not sleep, for conditions that block by themselves.
func (t *T) soon(what string, there func() bool) {
	if !t.within(there) {
		t.Fatalf("no %s after %s", what, t.timeout)
	}
}

// within calls there until it returns true or the timeout expires. The timeout is needed even for
// blocking calls, because other clients may cause an endless stream of unrelated events.
func (t *T) within(there func() bool) bool {
	for end := time.Now().Add(t.timeout); !there(); {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

// pair creates two resources in one group.
func (t *T) pair() (first, second wire.HRes) {
	g := t.group()
	return t.resIn(g), t.resIn(g)
}

// linked creates a pair in which the first resource depends on the second.
func (t *T) linked() (first, second wire.HRes) {
	first, second = t.pair()
	t.do(&wire.AddResourceDependencyIn{Resource: first, DependsOn: second})
	return first, second
}

// here opens the node under test.
func (t *T) here() wire.HNode { return t.node(t.worker.run.info.Node) }

func (t *T) node(name string) wire.HNode {
	h := ask[wire.OpenNodeOut](t, &wire.OpenNodeIn{NodeName: name}).Node
	t.known[h] = object{wire.HNode{}, name}
	return h
}

// firstNetwork returns the name of a network.
func (t *T) firstNetwork() string {
	t.need(len(t.worker.run.info.Networks) > 0, "a network")
	return t.worker.run.info.Networks[0]
}

// firstInterface returns the name of a network interface.
func (t *T) firstInterface() string {
	t.need(len(t.worker.run.info.Interfaces) > 0, "a network interface")
	return t.worker.run.info.Interfaces[0]
}

func (t *T) network() wire.HNetwork {
	name := t.firstNetwork()
	h := ask[wire.OpenNetworkOut](t, &wire.OpenNetworkIn{NetworkName: name}).Network
	t.known[h] = object{wire.HNetwork{}, name}
	return h
}

func (t *T) netInterface() wire.HNetInterface {
	name := t.firstInterface()
	h := ask[wire.OpenNetInterfaceOut](t, &wire.OpenNetInterfaceIn{NetInterfaceName: name}).NetInterface
	t.known[h] = object{wire.HNetInterface{}, name}
	return h
}

func (t *T) set() wire.HGroupSet {
	name := t.setName()
	h := ask[wire.CreateGroupSetOut](t, &wire.CreateGroupSetIn{GroupSetName: name}).GroupSet
	t.known[h] = object{wire.HGroupSet{}, name}
	return h
}

// removeSet removes a group set, if it exists.
func removeSet(s *Session, name string) error {
	out, err := s.call(&wire.OpenGroupSetIn{GroupSetName: name})
	if same(err, Status(5992)) {
		return nil
	}
	if err != nil {
		return err
	}
	set := out.(*wire.OpenGroupSetOut).GroupSet
	_, err = s.call(&wire.DeleteGroupSetIn{GroupSet: set})
	_, closed := s.call(&wire.CloseGroupSetIn{GroupSet: set})
	return errors.Join(err, closed)
}
