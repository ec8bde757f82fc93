package shapes

import (
	"fmt"
	"reflect"
	"slices"

	"clusd/internal/api/names"
	"clusd/msrpc"
	"clusd/msrpc/ndr"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

const (
	firstBufferBytes = 32 << 10 // of the output of a control code
	maxBufferBytes   = 4 << 20  // a larger output is not compared
	maxOpens         = 3        // objects to try for one subject; one may be deleted after it was listed

	// missingName is the name of no object, for the result codes of such requests.
	missingName = "clusd-conformance-no-such-object"
)

// survey collects the shapes of one server. After an error it sends nothing more.
type survey struct {
	conn    *conn
	cluster ndr.Handle
	err     error

	version    string
	shapes     []shape
	otherTypes int // resource types that are not in windowsTypes
}

// run asks all questions. The error says why it has ended early.
func (s *survey) run() error {
	opened := s.ask(clusters.noun, &wire.OpenClusterExIn{DesiredAccess: genericRead})
	if !opened.succeeded() {
		return s.refusal(opened)
	}
	s.cluster = handleOf(opened)
	if v, ok := s.ask(clusters.noun, &wire.GetClusterVersion2In{}).out.(*wire.GetClusterVersion2Out); ok {
		s.version = fmt.Sprintf("%d.%d.%d", v.MajorVersion, v.MinorVersion, v.BuildNumber)
	}
	candidates := s.list(clusters.noun, &wire.CreateEnumIn{Type: enumNodes})
	if name, ok := s.ask(clusters.noun, &wire.GetClusterNameIn{}).out.(*wire.GetClusterNameOut); ok {
		candidates = slices.Insert(candidates, 0, name.NodeName) // this node is up
	}
	s.readAll(clusters, s.cluster)
	s.sample(nodes, candidates)
	s.sample(groups, s.list(clusters.noun, &wire.CreateEnumIn{Type: enumGroups}))
	s.sample(networks, s.list(clusters.noun, &wire.CreateEnumIn{Type: enumNetworks}))
	s.sample(netInterfaces, s.list(clusters.noun, &wire.CreateEnumIn{Type: enumInterfaces}))
	s.sample(groupSets, s.list(clusters.noun, &wire.CreateGroupSetEnumIn{Cluster: wire.HCluster(s.cluster)}))
	s.readTypes()
	s.readMissing()
	s.readRegistry()
	s.ask(clusters.noun, &wire.CloseClusterIn{Cluster: wire.HCluster(s.cluster)})
	return s.err
}

// refusal explains why the cluster could not be opened.
func (s *survey) refusal(r reply) error {
	s.shapes = nil
	switch {
	case s.err != nil:
		return s.err
	case r.fault == msrpc.FaultAccessDenied:
		return fmt.Errorf("log on: the account or password is not accepted: %w", r.fault)
	case r.status == win32.ErrAccessDenied:
		return fmt.Errorf("open the cluster: the account needs read access: %w", r.status)
	}
	return fmt.Errorf("open the cluster: %s", r.result())
}

func (s *survey) send(request any) (r reply) {
	if s.err == nil {
		r, s.err = s.conn.call(request)
	}
	return r
}

func (s *survey) record(subject, call string, r reply, sh shape) {
	if s.err == nil {
		sh.subject, sh.call, sh.result = subject, call, r.result()
		s.shapes = append(s.shapes, sh)
	}
}

// ask calls a method, and records the shape of its response.
func (s *survey) ask(subject string, request any) reply {
	r := s.send(request)
	s.recordMethod(subject, request, r)
	return r
}

func (s *survey) recordMethod(subject string, request any, r reply) {
	call := nameOf(methodOf(request))
	if kind := reflect.ValueOf(request).Elem().FieldByName("Type"); kind.IsValid() {
		call += fmt.Sprintf(" %#x", kind.Uint())
	}
	var sh shape
	if r.out != nil {
		sh.form = methodForm(request, r.out)
	}
	s.record(subject, call, r, sh)
}

// list asks for an enumeration, and returns the names in it.
func (s *survey) list(subject string, request any) (found []string) {
	r := s.ask(subject, request)
	if !r.succeeded() {
		return nil
	}
	if enum := reflect.ValueOf(r.out).Elem().FieldByName("Enum").Interface().(*wire.EnumList); enum != nil {
		for _, e := range enum.Entries {
			found = append(found, e.Name)
		}
	}
	slices.Sort(found) // so that each run samples the same objects
	return found
}

// handleOf returns the handle in the successful reply of a method that opens an object.
func handleOf(r reply) ndr.Handle {
	out := reflect.ValueOf(r.out).Elem()
	return out.Field(out.NumField() - 1).Convert(reflect.TypeFor[ndr.Handle]()).Interface().(ndr.Handle)
}

// open opens the first of the candidates that it can. It records a refusal, unless that is due to
// the account.
func (s *survey) open(subject string, c class, candidates []string) (h ndr.Handle, ok bool) {
	var request any
	var r reply
	for _, name := range candidates[:min(len(candidates), maxOpens)] {
		request = c.open(name)
		if r = s.send(request); r.succeeded() {
			s.recordMethod(subject, request, r)
			return handleOf(r), true
		}
	}
	if request != nil && !needsAdministrator(request, r) {
		s.recordMethod(subject, request, r)
	}
	return h, false
}

func needsAdministrator(request any, r reply) bool {
	_, isGroupSet := request.(*wire.OpenGroupSetIn)
	return isGroupSet && r.status == win32.ErrAccessDenied
}

// sample reads one object of a class.
func (s *survey) sample(c class, candidates []string) {
	if h, ok := s.open(c.noun, c, candidates); ok {
		s.readAll(c, h)
		s.ask(c.noun, c.close(h))
	}
}

func (s *survey) readAll(c class, h ndr.Handle) {
	s.readGeneral(c, h)
	s.readControls(c.noun, c, h, byType)
}

// readGeneral asks the questions whose answers do not depend on a resource type.
func (s *survey) readGeneral(c class, h ndr.Handle) {
	for _, request := range c.reads(h) {
		s.ask(c.noun, request)
	}
	s.readControls(c.noun, c, h, 0)
}

// readControls sends those codes of a class that have the trait byType, or those that lack it.
func (s *survey) readControls(subject string, c class, h ndr.Handle, typed trait) {
	for _, code := range allowedControls[nameOf(methodOf(c.control(h, 0, 0)))] {
		if code.traits&byType == typed {
			s.readControl(subject, code, func(size uint32) any { return c.control(h, code.code, size) })
		}
	}
}

func (s *survey) readControl(subject string, code control, request func(size uint32) any) {
	r, out := s.sendControl(request(firstBufferBytes))
	if r.status == win32.ErrMoreData && out.Required > firstBufferBytes {
		if out.Required > maxBufferBytes {
			return
		}
		r, out = s.sendControl(request(out.Required + firstBufferBytes)) // the output may have grown
	}
	if !r.succeeded() {
		s.record(subject, code.name, r, shape{})
		return
	}
	sh := code.decode(out.OutBuffer)
	sh.private = code.traits&private != 0
	s.record(subject, code.name, r, sh)
	if code.traits&neverEmpty != 0 {
		r, out = s.sendControl(request(0))
		sh = shape{form: "a required size"}
		if out.Required == 0 {
			sh.form = "no required size"
		}
		s.record(subject, code.name+" without a buffer", r, sh)
	}
}

func (s *survey) sendControl(request any) (r reply, out wire.ControlResult) {
	if r = s.send(request); r.out != nil {
		out = reflect.ValueOf(r.out).Elem().Convert(reflect.TypeOf(out)).Interface().(wire.ControlResult)
	}
	return r, out
}

func typeSubject(name string) string     { return "type " + name }
func resourceSubject(name string) string { return "resource of type " + name }

// readTypes reads each of Microsoft's types that the server has, and one resource of each. It asks
// the general questions only of the first type and the first resource.
func (s *survey) readTypes() {
	present := s.list(clusters.noun, &wire.CreateEnumIn{Type: enumTypes})
	s.otherTypes = len(present)
	firstType, firstResource := true, true
	for _, name := range windowsTypes {
		if !slices.ContainsFunc(present, func(p string) bool { return names.Equal(p, name) }) {
			continue
		}
		s.otherTypes--
		if firstType {
			s.readGeneral(typeNamed(name), s.cluster)
			firstType = false
		}
		s.readControls(typeSubject(name), typeNamed(name), s.cluster, byType)
		candidates := s.list(typeSubject(name), &wire.CreateResTypeEnumIn{TypeName: name, Type: resourcesOfType})
		h, ok := s.open(resourceSubject(name), resources, candidates)
		if !ok {
			continue
		}
		if firstResource {
			s.readGeneral(resources, h)
			firstResource = false
		}
		s.readControls(resourceSubject(name), resources, h, byType)
		s.ask(resourceSubject(name), resources.close(h))
	}
}

// readMissing asks for objects that do not exist. A server closes unexpected handles with the
// connection.
func (s *survey) readMissing() {
	const subject = "missing object"
	for _, c := range []class{nodes, groups, resources, networks, netInterfaces, groupSets} {
		s.open(subject, c, []string{missingName})
	}
	s.ask(subject, &wire.CreateResTypeEnumIn{TypeName: missingName, Type: nodesOfType})
}

func (s *survey) readRegistry() {
	const subject = "registry"
	opened := s.ask(subject, &wire.GetRootKeyIn{DesiredAccess: keyRead})
	if !opened.succeeded() {
		return
	}
	root := wire.HKey(handleOf(opened))
	s.ask(subject, &wire.QueryInfoKeyIn{Key: root})
	s.ask("missing object", &wire.OpenKeyIn{Key: root, SubKey: missingName, DesiredAccess: keyRead})
	s.ask("missing object", &wire.QueryValueIn{Key: root, ValueName: missingName})
	s.ask(subject, &wire.CloseKeyIn{Key: root})
}
