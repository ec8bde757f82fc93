package svcctl

import (
	"encoding/binary"
	"strings"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/sd"
	"clusd/msrpc"
	"clusd/msrpc/ndr"
	"clusd/opnums/proplist"
)

// Attributes of ClusSvc.
const (
	serviceName = "ClusSvc"
	displayName = "Cluster Service"
	description = "Runs this node of the failover cluster."
	account     = "LocalSystem"

	ownProcess  = 0x10 // SERVICE_WIN32_OWN_PROCESS
	autoStart   = 2    // SERVICE_AUTO_START
	demandStart = 3    // SERVICE_DEMAND_START
	errorNormal = 1    // SERVICE_ERROR_NORMAL
)

// States of a service, and the controls that it accepts when it runs ([MS-SCMR] 2.2.47).
const (
	stopped      = 1
	startPending = 2
	stopPending  = 3
	running      = 4

	acceptStop     = 0x1
	acceptShutdown = 0x4

	waitHint = 30000 // ms
)

// Control codes ([MS-SCMR] 3.1.4.2).
const (
	controlStop        = 1
	controlInterrogate = 4
	controlLast        = 10
	controlFirstUser   = 128
	controlLastUser    = 255
)

// Buffer size limits ([MS-SCMR] 2.2.7 to 2.2.9).
const (
	maxConfig = 8 << 10
	maxEnum   = 256 << 10
)

func methods() []method {
	return []method{
		do(0, "CloseServiceHandle", closeHandle),
		do(1, "ControlService", controlService),
		do(4, "QueryServiceObjectSecurity", queryObjectSecurity),
		do(6, "QueryServiceStatus", queryStatusOf),
		do(13, "EnumDependentServices", enumDependentServices),
		do(14, "EnumServicesStatus", enumServices),
		do(15, "OpenSCManager", openManager),
		do(16, "OpenService", openService),
		do(17, "QueryServiceConfig", queryServiceConfig),
		do(19, "StartService", start),
		do(20, "GetServiceDisplayName", displayNameOf),
		do(21, "GetServiceKeyName", keyNameOf),
		do(39, "QueryServiceConfig2", queryServiceConfig2),
		do(40, "QueryServiceStatusEx", queryStatusEx),
		do(42, "EnumServicesStatusEx", enumServicesEx),
		do(64, "OpenSCManager2", openManager2),
	}
}

// status returns the current status of the service. A node that runs but does not serve the
// cluster, because it has just started or is partitioned, is reported as starting.
func (s *Service) status() ServiceStatus {
	s.mu.RLock()
	defer s.mu.RUnlock()
	switch {
	case s.starting:
	case !s.stopping.IsZero():
		return pending(stopPending, s.stopping)
	case s.db == nil:
		return ServiceStatus{Type: ownProcess, State: stopped}
	case s.db.State() == clusdb.StateReadWrite:
		return ServiceStatus{Type: ownProcess, State: running, Accepted: acceptStop | acceptShutdown}
	}
	return pending(startPending, s.began)
}

// pending returns the status for a transitional state. The checkpoint increases every second;
// otherwise clients would consider the service hung once the wait hint expires. Guests may need
// minutes to stop, and a starting node waits for the other nodes.
func pending(state uint32, since time.Time) ServiceStatus {
	return ServiceStatus{Type: ownProcess, State: state, CheckPoint: 1 + uint32(time.Since(since)/time.Second), WaitMillisecond: waitHint}
}

func closeHandle(c *call, in *HandleIn, out *CloseOut) error {
	if in.Object == (SCHandle{}) {
		return errInvalidHandle
	}
	if _, ok := c.rpc.Assoc.CloseHandle(ndr.Handle(in.Object), c.rpc.Interface); !ok {
		out.Object = in.Object
		return msrpc.FaultContextMismatch
	}
	return nil
}

func openManager(c *call, in *OpenManagerIn, out *OpenOut) error {
	return c.openDatabase(in.Database, in.Access, out)
}

func openManager2(c *call, in *OpenManager2In, out *OpenOut) error {
	return c.openDatabase(in.Database, in.Access, out)
}

func (c *call) openDatabase(name *string, access uint32, out *OpenOut) (err error) {
	switch {
	case name == nil || strings.EqualFold(*name, "ServicesActive"):
	case strings.EqualFold(*name, "ServicesFailed"):
		return errDatabaseDoesNotExist
	default:
		return errInvalidName
	}
	out.Object, err = c.open(false, managerConnect, sd.Mask(access))
	return err
}

func openService(c *call, in *OpenServiceIn, out *OpenOut) (err error) {
	if err = c.object(in.Manager, false, managerConnect); err != nil {
		return err
	}
	if !validName(in.Name) {
		return errInvalidName
	}
	if !strings.EqualFold(in.Name, serviceName) {
		if c.target = c.other(in.Name); c.target == nil {
			return errDoesNotExist
		}
	}
	out.Object, err = c.open(true, 0, sd.Mask(in.Access))
	return err
}

func validName(s string) bool { return s != "" && !strings.ContainsAny(s, `/\, `) }

func displayNameOf(c *call, in *NameIn, out *NameOut) error {
	return c.otherName(in, out, validName(in.Name), serviceName, displayName)
}

// keyNameOf implements RGetServiceKeyNameW. Clients that do not know which kind of name they have,
// such as .NET's ServiceController, call it first. They go on to ask for the display name only if
// it returns ERROR_SERVICE_DOES_NOT_EXIST.
func keyNameOf(c *call, in *NameIn, out *NameOut) error {
	return c.otherName(in, out, in.Name != "", displayName, serviceName)
}

// otherName translates between the service's key name and display name: it returns wants if the
// request names has.
func (c *call) otherName(in *NameIn, out *NameOut, valid bool, has, wants string) error {
	out.Size = 1
	if err := c.object(in.Manager, false, managerConnect); err != nil {
		return err
	}
	if !valid {
		return errInvalidName
	}
	if !strings.EqualFold(in.Name, has) {
		o := c.other(in.Name)
		if o == nil {
			return errDoesNotExist
		}
		wants = o.name
	}
	out.Length = uint32(len(proplist.AppendText(nil, wants))/2 - 1)
	out.Size = out.Length + 1
	if in.Room < out.Length {
		return errInsufficientBuffer
	}
	out.Name = wants
	return nil
}

func queryStatusOf(c *call, in *HandleIn, out *StatusOut) error {
	if err := c.object(in.Object, true, queryStatus); err != nil {
		return err
	}
	out.Service, _ = c.statusOf(c.target)
	return nil
}

// controlService implements RControlService. Only stop and interrogate are supported.
func controlService(c *call, in *ControlIn, out *StatusOut) error {
	need := pauseService
	switch code := in.Control; {
	case code == controlStop:
		need, c.asked = stopService, "stop of "+c.Node
	case code == controlInterrogate:
		need = interrogate
	case code >= controlFirstUser && code <= controlLastUser:
		need = userControl
	case code == 0 || code > controlLast || code == 5: // 5 is for the machine's shutdown only
		return errInvalidParameter
	}
	if err := c.object(in.Service, true, need); err != nil {
		return err
	}
	out.Service = c.status()
	switch {
	case out.Service.State == stopped:
		return errNotActive
	case in.Control == controlInterrogate:
		return nil
	case out.Service.State != running:
		return errCannotAcceptControl
	case in.Control != controlStop:
		return errInvalidServiceControl
	}
	stop := c.beginStop()
	if stop == nil {
		return errCannotAcceptControl
	}
	c.changes = []string{c.asked}
	out.Service = c.status()
	stop()
	return nil
}

// beginStop returns the function that stops the node, or nil if the node is stopped or stopping.
func (s *Service) beginStop() func() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.db == nil || !s.stopping.IsZero() {
		return nil
	}
	s.stopping = time.Now()
	return s.stop
}

func queryObjectSecurity(c *call, in *LevelIn, out *BufferOut) error {
	if err := out.size(in.BufferSize, maxEnum); err != nil {
		return err
	}
	info := sd.Information(in.Level)
	const defined = sd.OwnerInformation | sd.GroupInformation | sd.DACLInformation | sd.SACLInformation | sd.LabelInformation
	if info == 0 || info&^defined != 0 {
		return errInvalidParameter
	}
	obj, err := c.any(in.Object)
	if err != nil {
		return err
	}
	if err = c.demand(obj, info.ToRead()); err != nil {
		return err
	}
	raw, err := sd.Select(c.descriptor(c.rpc.Context(), obj.service), info).Marshal()
	if err != nil {
		return err
	}
	return out.fill(raw)
}

func queryServiceConfig(c *call, in *ConfigIn, out *ConfigOut) error {
	if in.BufferSize > maxConfig {
		return msrpc.FaultBadStub
	}
	if err := c.object(in.Service, true, queryConfig); err != nil {
		return err
	}
	cfg := ServiceConfig{
		Type: ownProcess, StartType: autoStart, ErrorControl: errorNormal,
		Path: c.Path, Account: account, DisplayName: displayName,
	}
	if o := c.target; o != nil {
		cfg.StartType, cfg.Path, cfg.DisplayName = demandStart, o.path, o.name
	}
	const fixed = 64 // size of the struct in the client's memory
	out.Needed = fixed
	for _, s := range []string{cfg.Path, cfg.LoadOrderGroup, cfg.Dependencies, cfg.Account, cfg.DisplayName} {
		out.Needed += uint32(len(proplist.AppendText(nil, s)))
	}
	if in.BufferSize < out.Needed {
		return errInsufficientBuffer
	}
	out.Config = cfg
	return nil
}

// queryServiceConfig2 implements RQueryServiceConfig2W. String pointers in the result are offsets.
func queryServiceConfig2(c *call, in *LevelIn, out *BufferOut) error {
	if err := out.size(in.BufferSize, maxConfig); err != nil {
		return err
	}
	if err := c.object(in.Object, true, queryConfig); err != nil {
		return err
	}
	const preshutdown = 180000 // ms, the default
	words := map[uint32][]uint32{
		1: {4},             // description, followed by the text
		2: {0, 0, 0, 0, 0}, // failure actions: none
		3: {0},             // no delayed start
		4: {0},             // failure actions are for crashes only
		5: {0},             // no service SID
		6: {0},             // no list of privileges
		7: {preshutdown},
	}
	w, ok := words[in.Level]
	if !ok {
		return errInvalidLevel
	}
	b := appendWords(nil, w...)
	if in.Level == 1 && c.target != nil {
		b = proplist.AppendText(b, c.target.path)
	} else if in.Level == 1 {
		b = proplist.AppendText(b, description)
	}
	return out.fill(b)
}

func queryStatusEx(c *call, in *LevelIn, out *BufferOut) error {
	if err := out.size(in.BufferSize, maxConfig); err != nil {
		return err
	}
	if err := c.object(in.Object, true, queryStatus); err != nil {
		return err
	}
	if in.Level != 0 {
		return errInvalidLevel
	}
	return out.fill(c.appendProcess(nil, c.target))
}

func enumDependentServices(c *call, in *EnumDependentIn, out *EnumDependentOut) error {
	if in.BufferSize > maxEnum {
		return msrpc.FaultBadStub
	}
	out.Buffer, out.BufferSize = make([]byte, in.BufferSize), in.BufferSize
	if err := c.object(in.Service, true, enumDependents); err != nil {
		return err
	}
	if !validState(in.State) {
		return errInvalidParameter
	}
	return nil // nothing depends on it
}

func enumServices(c *call, in *EnumIn, out *EnumOut) error {
	return c.enumerate(in.Manager, in.Type, in.State, in.BufferSize, in.Resume, out, c.appendStatus)
}

func enumServicesEx(c *call, in *EnumExIn, out *EnumOut) error {
	if in.Level != 0 {
		out.Buffer, out.BufferSize = make([]byte, min(in.BufferSize, maxEnum)), min(in.BufferSize, maxEnum)
		return errInvalidLevel
	}
	if in.Group != nil && *in.Group != "" {
		in.Type &^= ownProcess // the service belongs to no group
	}
	return c.enumerate(in.Manager, in.Type, in.State, in.BufferSize, in.Resume, out, c.appendProcess)
}

// enumerate lists the services that match the requested types and states, starting at the index in
// resume.
func (c *call) enumerate(h SCHandle, types, states, size uint32, resume *uint32, out *EnumOut, status appendFunc) error {
	if size > maxEnum {
		return msrpc.FaultBadStub
	}
	out.Buffer, out.BufferSize = make([]byte, size), size
	if resume != nil {
		out.Resume = new(uint32)
	}
	if err := c.object(h, false, managerEnumerate); err != nil {
		return err
	}
	const known = 0x13f
	if !validState(states) || types&^known != 0 {
		return errInvalidParameter
	}
	all := []*installed{nil}
	for _, o := range c.others() {
		all = append(all, &o)
	}
	var fitting []*installed
	used := 0
	for i, o := range all {
		active := uint32(1)
		if st, _ := c.statusOf(o); st.State == stopped {
			active = 2
		}
		if types&ownProcess == 0 || states&active == 0 || resume != nil && uint32(i) < *resume {
			continue
		}
		n := len(encodeEntries([]*installed{o}, status))
		if out.Needed == 0 && used+n <= len(out.Buffer) {
			fitting, used = append(fitting, o), used+n
			continue
		}
		if out.Needed == 0 && resume != nil {
			*out.Resume = uint32(i)
		}
		out.Needed = min(out.Needed+uint32(n), maxEnum)
	}
	copy(out.Buffer, encodeEntries(fitting, status))
	if out.Returned = uint32(len(fitting)); out.Needed > 0 {
		return errMoreData
	}
	return nil
}

// appendFunc appends the status of a service. nil is ClusSvc.
type appendFunc func([]byte, *installed) []byte

// encodeEntries encodes the result of an enumeration. Each entry consists of two offsets and the
// status. The names that the offsets point to follow the last entry.
func encodeEntries(list []*installed, status appendFunc) []byte {
	var entries, names []byte
	start := len(list) * len(status(make([]byte, 8), nil))
	for _, o := range list {
		key, display := namesOf(o)
		for _, name := range []string{key, display} {
			entries = appendWords(entries, uint32(start+len(names)))
			names = proplist.AppendText(names, name)
		}
		entries = status(entries, o)
	}
	return append(entries, names...)
}

func validState(s uint32) bool { return s >= 1 && s <= 3 }

// size allocates the output buffer. The whole buffer is sent, even if it is partly unused.
func (o *BufferOut) size(n, limit uint32) error {
	if n > limit {
		return msrpc.FaultBadStub
	}
	o.Buffer, o.BufferSize = make([]byte, n), n
	return nil
}

func (o *BufferOut) fill(b []byte) error {
	o.Needed = uint32(len(b))
	if len(b) > len(o.Buffer) {
		return errInsufficientBuffer
	}
	copy(o.Buffer, b)
	return nil
}

func (s *Service) appendStatus(b []byte, o *installed) []byte {
	st, _ := s.statusOf(o)
	return appendService(b, st)
}

func appendService(b []byte, st ServiceStatus) []byte {
	return appendWords(b, st.Type, st.State, st.Accepted, st.ExitCode, st.SpecificExitCode, st.CheckPoint, st.WaitMillisecond)
}

// appendProcess appends a SERVICE_STATUS_PROCESS ([MS-SCMR] 2.2.49).
func (s *Service) appendProcess(b []byte, o *installed) []byte {
	st, process := s.statusOf(o)
	return appendWords(appendService(b, st), process, 0)
}

func appendWords(b []byte, words ...uint32) []byte {
	for _, w := range words {
		b = binary.LittleEndian.AppendUint32(b, w)
	}
	return b
}
