// Package svcctl implements the part of the service control manager protocol ([MS-SCMR]) that
// failover cluster clients use. It exposes the service ClusSvc, which represents this node.
// Windows tools query that service before they connect, and use it to stop a node. It can also show
// the machine's own services, for queries only.
//
// Access rights derive from the caller's current admin.Level: Read allows queries, and All allows
// everything else. The service stays available while the node is stopped, so a client can see that
// state and start the node. The package starts no goroutines.
package svcctl

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"sync"
	"time"

	"github.com/oiweiwei/go-msrpc/midl/uuid"
	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/sd"
	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
)

// InterfaceID is the UUID of the svcctl interface, version 2.0 ([MS-SCMR] 1.9).
const InterfaceID = "367abb81-9844-35f1-ad32-98f038001003"

// numOps is one more than the highest opnum, that of ROpenSCManager2.
const numOps = 65

// faultUnsupported is RPC_S_CANNOT_SUPPORT, returned for methods that are not implemented.
const faultUnsupported msrpc.Fault = 0x000006e4

// Config configures a Service.
type Config struct {
	Node    string        // node name
	Path    string        // path of the binary, reported to clients
	Process uint32        // process ID, reported to clients
	Start   func(Options) // starts the stopped node; must not block
	Logger  zerolog.Logger
	Audit   zerolog.Logger // one line for each stop and start of the node, and for each call that is denied

	// ServicesRoot, if set, is the root directory of a system whose services clients may query.
	ServicesRoot string
}

// Service is ClusSvc. It is safe for concurrent use.
type Service struct {
	Interface *msrpc.Interface // for a server to register

	Config
	methods [numOps]*method

	mu       sync.RWMutex          // protects the following; held while the database is read
	db       *clusdb.DB            // nil while the node is not running
	stop     func()                // begins an orderly stop; must not block
	readmit  func(context.Context) // takes the node out of quarantine
	starting bool                  // the node is starting
	began    time.Time             // time of the last start
	stopping time.Time             // when the stop began; zero if the node is not stopping
	last     *sd.Descriptor        // the cluster's descriptor when the node last ran
}

// New returns the service for a node that is starting.
func New(cfg Config) *Service {
	s := &Service{Config: cfg, starting: true, began: time.Now(), last: sd.DefaultCluster()}
	for _, m := range methods() {
		s.methods[m.opnum] = &m
	}
	s.Interface = &msrpc.Interface{
		Name:     "svcctl",
		ID:       *uuid.MustParse(InterfaceID),
		Major:    2,
		MinLevel: auth.LevelPrivacy,
		NumOps:   numOps,
		Handler:  s,
	}
	return s
}

// Run marks the node as running. The caller must call end before it closes the database. stop is
// called at most once and must not block. readmit releases the node from quarantine; it may be
// called after end, and may then do nothing.
func (s *Service) Run(db *clusdb.DB, stop func(), readmit func(context.Context)) (end func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.db, s.stop, s.readmit, s.starting, s.stopping = db, stop, readmit, false, time.Time{}
	s.last = s.clusterSecurity() // the database may stop by itself
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.last = s.clusterSecurity()
		if s.db = nil; s.stopping.IsZero() {
			s.stopping = time.Now()
		}
	}
}

// Stopped marks the node as completely stopped, which allows a client to start it.
func (s *Service) Stopped() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopping = time.Time{}
}

// Blocks returns true for every method, because opening a handle reads the database.
func (s *Service) Blocks(uint16) bool { return true }

// Serve executes one call.
func (s *Service) Serve(rpc *msrpc.Call) error {
	m := s.methods[rpc.Opnum]
	if m == nil {
		return faultUnsupported
	}
	return m.serve(&call{Service: s, rpc: rpc})
}

// call is one call being served.
type call struct {
	*Service
	rpc     *msrpc.Call
	asked   string     // the change that the call asks for, for the audit log
	changes []string   // changes made to the node, for the audit log
	target  *installed // the service of the call's handle; nil for ClusSvc
}

// method is one method of the interface.
type method struct {
	opnum uint16
	serve func(c *call) error
}

// do builds a method from a handler and its wire structs. The result of h is stored in the Status
// field of Out. The other fields that h set are sent even if h fails.
func do[In, Out any](opnum uint16, name string, h func(*call, *In, *Out) error) method {
	return method{opnum, func(c *call) error {
		in, out := new(In), new(Out)
		if _, err := ndr.Decode(c.rpc.Stub, c.rpc.Format, in); err != nil {
			c.Logger.Debug().Err(err).Uint16("opnum", opnum).Msg("bad stub")
			return msrpc.FaultBadStub
		}
		c.rpc.Describe(name, in, out)
		err := h(c, in, out)
		var code status
		switch {
		case errors.As(err, &code):
		case errors.Is(err, sd.ErrDenied):
			code = errAccessDenied
		case err != nil:
			return err
		}
		c.audit(name, code)
		reflect.ValueOf(out).Elem().FieldByName("Status").SetUint(uint64(code))
		reply, err := ndr.Append(c.rpc.Reply, c.rpc.ReplyFormat(), out)
		if err != nil {
			return fmt.Errorf("svcctl: opnum %d: %w", opnum, err)
		}
		c.rpc.Reply = reply
		return nil
	}}
}

// status is a Win32 code.
type status uint32

func (s status) Error() string { return "Win32 error " + strconv.Itoa(int(s)) }

// Codes that the methods return ([MS-ERREF] 2.2).
const (
	errAccessDenied          status = 5
	errInvalidHandle         status = 6
	errNotSupported          status = 50
	errInvalidParameter      status = 87
	errInsufficientBuffer    status = 122
	errInvalidName           status = 123
	errInvalidLevel          status = 124
	errMoreData              status = 234
	errInvalidServiceControl status = 1052
	errAlreadyRunning        status = 1056
	errDoesNotExist          status = 1060
	errCannotAcceptControl   status = 1061
	errNotActive             status = 1062
	errDatabaseDoesNotExist  status = 1065
)

// handle is the state behind a context handle for the manager or the service.
type handle struct {
	service bool
	granted sd.Mask
	target  *installed // nil for ClusSvc and the manager
}

// open returns a handle with the requested rights, if the caller's level includes them.
func (c *call) open(service bool, need, desired sd.Mask) (SCHandle, error) {
	granted, err := c.grant(service, need|desired)
	if err != nil {
		return SCHandle{}, err
	}
	if c.target != nil {
		granted &= serviceRead &^ interrogate // RControlService is only for ClusSvc
	}
	h, err := c.rpc.Assoc.NewHandle(c.rpc.Interface, &handle{service, granted, c.target}, nil)
	return SCHandle(h), err
}

// object checks that h is a handle of the expected kind and has the needed rights.
func (c *call) object(h SCHandle, service bool, need sd.Mask) error {
	obj, err := c.any(h)
	switch {
	case err != nil:
		return err
	case obj.service != service:
		return errInvalidHandle
	}
	if err = c.demand(obj, need); err != nil {
		return err
	}
	if obj.target != nil {
		if c.target = c.other(obj.target.name); c.target == nil { // its state may have changed
			return errDoesNotExist
		}
	}
	return nil
}

func (c *call) any(h SCHandle) (*handle, error) {
	obj, ok := c.rpc.Assoc.Handle(ndr.Handle(h), c.rpc.Interface)
	if !ok {
		return nil, msrpc.FaultContextMismatch
	}
	return obj.(*handle), nil
}
