// Package dcom is a DCOM server ([MS-DCOM]) on package msrpc: activation, the object resolver with
// its pings, and one object exporter. It has no knowledge of the cluster.
//
// A caller describes its classes and interfaces in a Config. It serves Server.Resolver on port 135
// and Server.Exporter on that port or another. The server never calls a client back.
//
// Objects outlive connections. Each belongs to the account for which it was created, counts against
// that account's limits, and expires when it is neither called nor pinged for six minutes.
package dcom

import (
	"cmp"
	"fmt"
	"net"
	"strconv"

	"clusd/internal/winproto/refusal"
	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
)

// Config configures a Server.
type Config struct {
	Classes    []Class
	Interfaces []*Interface
	Limits     Limits

	// Endpoint describes the exporter to a client that has reached the address local.
	Endpoint func(local net.Addr) Endpoint

	// Refusals counts the classes and interfaces that clients ask for in vain. It may be nil.
	Refusals *refusal.Log
}

// Endpoint tells a client how to reach the exporter.
type Endpoint struct {
	Port      uint16   // 0: the port that the client has reached
	Names     []string // names of the address that the client has reached
	Services  []uint8  // authentication types, the preferred one first
	Principal string   // Kerberos service principal name, or ""
}

// Class is a class that clients can activate.
type Class struct {
	Name  string
	CLSID GUID
	// New checks the caller's access and creates an object. It may block. The client gets ResultOf
	// the error.
	New func(c *Call) (Object, error)
}

// Object is an object that clients call by reference.
type Object struct {
	Value      any    // passed to its methods, which may run concurrently
	Interfaces []GUID // the IIDs that it implements besides IUnknown
	Size       int64  // bytes that Value keeps alive; they count against Limits
	// Release, if not nil, is called once when the object is released, expires or cannot be
	// exported. Methods may still be running. It must not block.
	Release func()
}

// Interface is a COM interface.
type Interface struct {
	Name     string
	IID      GUID
	MinLevel auth.Level        // 0 means packet privacy
	Methods  map[uint16]Method // by opnum, including inherited ones; the first is 3
}

// Method serves a call on an object's Value. It runs on a worker, so it may block. An error is sent
// as an RPC fault, as in msrpc.Handler. Most methods are created by Handle.
type Method func(c *Call, value any) error

// Handle creates a Method from a function on objects whose Value is a T. In and Out are structs for
// package ndr, without ORPCTHIS and ORPCTHAT. The last field of Out is the method's HRESULT.
func Handle[T, In, Out any](fn func(c *Call, value T, in *In, out *Out) error) Method {
	return func(c *Call, value any) error {
		v, ok := value.(T)
		if !ok {
			return msrpc.Fault(NoInterface)
		}
		var in In
		var out Out
		if _, err := ndr.Decode(c.Args, c.Format, &in); err != nil {
			return fmt.Errorf("%w: %w", msrpc.FaultBadStub, err)
		}
		c.Describe("", &in, &out)
		err := fn(c, v, &in, &out)
		if err == nil {
			c.Reply, err = ndr.Append(c.Reply, c.ReplyFormat(), &out)
		}
		return err
	}
}

// Call is a call of a method or an activation. Reply already holds the ORPCTHAT. The transfer syntax
// is always NDR 2.0.
type Call struct {
	*msrpc.Call
	Args []byte // the stub after the ORPCTHIS; it starts at a multiple of 8

	server *Server
}

// Export gives the caller a reference to the interface iid of a new object. It returns OutOfMemory
// if a limit is reached.
func (c *Call) Export(o Object, iid GUID) (*InterfacePointer, error) {
	refs, err := c.server.objects.add(c.Identity.Account(), o, []GUID{iid})
	if err != nil {
		return nil, err
	}
	return refs[0].Ref.pointer(iid, c.server.resolverBindings(c.Call)), nil
}

// Renew restarts the lifetime of the called object. A method that waits for minutes must call it.
func (c *Call) Renew() {
	_, _ = c.server.objectOf(c.Call) // an object that was released meanwhile has no lifetime
}

// Server is an object resolver and an object exporter. It is safe for concurrent use.
type Server struct {
	cfg        Config
	classes    map[GUID]Class
	objects    *table
	remUnknown GUID // the IPID of IRemUnknown
}

// New creates a server.
func New(cfg Config) *Server {
	s := &Server{cfg: cfg, classes: make(map[GUID]Class), objects: newTable(cfg.Limits), remUnknown: randomGUID()}
	for _, c := range cfg.Classes {
		s.classes[c.CLSID] = c
	}
	return s
}

// Close releases all objects. Later activations fail.
func (s *Server) Close() { s.objects.close() }

// Objects returns the number of exported objects.
func (s *Server) Objects() int { return s.objects.count() }

// Resolver returns the RPC interfaces for port 135.
func (s *Server) Resolver() []*msrpc.Interface {
	return append(s.activators(), s.objectExporter())
}

// Exporter returns the RPC interfaces through which objects are called.
func (s *Server) Exporter() []*msrpc.Interface {
	all := s.remUnknowns()
	all = append(all, s.serve(classFactory(), s.objectOf))
	for _, i := range s.cfg.Interfaces {
		all = append(all, s.serve(i, s.objectOf))
	}
	return all
}

// objectOf returns the Value of the object that a call addresses.
func (s *Server) objectOf(c *msrpc.Call) (any, HRESULT) {
	return s.objects.use(c.Identity.Account(), c.Object, c.Interface.ID)
}

// maxOps is above the highest opnum of any interface that is served.
const maxOps = 64

// serve creates the RPC interface for a COM interface. target finds the object of a call.
func (s *Server) serve(i *Interface, target func(*msrpc.Call) (any, HRESULT)) *msrpc.Interface {
	return &msrpc.Interface{
		Name: i.Name, ID: i.IID, MinLevel: cmp.Or(i.MinLevel, auth.LevelPrivacy), NumOps: maxOps, DCOM: true,
		Handler: blocking(func(rpc *msrpc.Call) error {
			method := i.Methods[rpc.Opnum]
			if method == nil {
				return msrpc.FaultOpRange
			}
			c, err := s.begin(rpc)
			if err != nil {
				return err
			}
			value, result := target(rpc)
			if result != OK {
				return msrpc.Fault(result)
			}
			return method(c, value)
		}),
	}
}

// begin reads the ORPCTHIS of a request and writes the ORPCTHAT of its response. Extensions are
// ignored. Both structures have a size that is a multiple of 8, so the parameters that follow can be
// encoded on their own.
func (s *Server) begin(rpc *msrpc.Call) (*Call, error) {
	var in struct{ This orpcThis }
	n, err := ndr.Decode(rpc.Stub, rpc.Format, &in)
	if err != nil || n%8 != 0 || n > len(rpc.Stub) {
		return nil, msrpc.FaultBadStub
	}
	if !in.This.Version.served() {
		return nil, msrpc.Fault(VersionMismatch)
	}
	rpc.Reply = append(rpc.Reply, make([]byte, orpcThatSize)...)
	return &Call{Call: rpc, Args: rpc.Stub[n:], server: s}, nil
}

// blocking is a handler whose calls all run on workers.
type blocking func(*msrpc.Call) error

func (f blocking) Serve(c *msrpc.Call) error { return f(c) }
func (blocking) Blocks(uint16) bool          { return true }

func (c *Call) refused(kind refusal.Kind, id GUID) {
	c.server.cfg.Refusals.Add(kind, id.String(), refusal.Host(c.Remote))
}

// resolverBindings returns the addresses of port 135, and exporterBindings those of the exporter.
func (s *Server) resolverBindings(c *msrpc.Call) *bindings { return s.bindings(c, false) }
func (s *Server) exporterBindings(c *msrpc.Call) *bindings { return s.bindings(c, true) }

// bindings lists the address that the client has reached. Only a client that has logged on is also
// told its names. Other addresses are left out, because the client may have no route to them.
func (s *Server) bindings(c *msrpc.Call, withPort bool) *bindings {
	e := s.cfg.Endpoint(c.Local)
	if c.Identity.Anonymous {
		e.Names, e.Principal = nil, ""
	}
	var addresses []string
	if tcp, ok := c.Local.(*net.TCPAddr); ok {
		addresses = append(addresses, tcp.IP.String())
		e.Port = cmp.Or(e.Port, tcp.AddrPort().Port())
	}
	addresses = append(addresses, e.Names...)
	if withPort {
		for i := range addresses {
			addresses[i] += "[" + strconv.Itoa(int(e.Port)) + "]"
		}
	}
	return newBindings(addresses, e.Services, e.Principal)
}
