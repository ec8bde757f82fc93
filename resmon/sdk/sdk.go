// Package sdk is for writing third-party resource types in Go. The program's main function calls
// Main with the type's description and implementation:
//
//	func main() { sdk.Main(sdk.Kind{Info: sdk.Info{Name: "Acme Box"}, Open: open}) }
//
// Install the program in /usr/lib/clusd/types on each node that may run such resources. See
// docs/reference/third-party-types.md for details. Programs in other languages implement pb/type.proto
// directly.
package sdk

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protojson"

	"clusd/resmon/pb"
	"clusd/resmon/types"
)

// Aliases for the definitions in package types.
type (
	// Info describes the type. File is not used.
	Info = types.Info
	// Property describes a private property.
	Property = types.Property
	// Properties are private properties by name.
	Properties = types.Properties
	// Resource is the configuration of a resource.
	Resource = types.Resource
	// Instance holds the entry points of an opened resource. It may also implement
	// types.Controller.
	Instance = types.Instance
)

// Kind is a resource type.
type Kind struct {
	Info
	// Open prepares a resource without starting anything. It is called once per process.
	Open func(Env, Resource) (Instance, error)
	// Control answers control codes for the type as a whole, and may be nil. pb/type.proto says
	// which codes it receives. It returns status 1 for an unknown code.
	Control func(ctx context.Context, code uint32, in []byte) (out []byte, status uint32)
}

// Env is the interface that clusd offers to an instance. It is safe for concurrent use. Start child
// processes in the usual way: they belong to the resource and are killed with it.
type Env interface {
	// Progress reports that a pending Online or Offline is not stuck, which restarts
	// PendingTimeout.
	Progress(text string)
	// Status sets the status text and bits that clients see. Group sets whose StartupSetting is 3
	// or 4 wait for the bits 0x80 (the guest sends heartbeats) and 0x100 (its application is
	// ready). These bits are cleared when the resource goes offline.
	Status(text string, information uint64)
	// Failed reports a failure of an online resource, between polls.
	Failed(reason string)
	// PollLooksAlive turns LooksAlive polls off or on.
	PollLooksAlive(on bool)
	// Publish sets values of read-only properties.
	Publish(Properties)
	// Register tells the guardian about an address, mount or loop device. Call it before creating
	// the object.
	Register(kind, value string) error
	// Input returns the client's input to the current Online or Offline.
	Input() []byte
}

// The environment variables that a type receives, and the protocol version.
const (
	EnvSocket   = "CLUSD_TYPE_SOCKET"
	EnvProtocol = "CLUSD_TYPE_PROTOCOL"
	Protocol    = 1 // the version that this package implements
)

// Main is the main function of a type's program. It does not return.
func Main(k Kind) {
	if err := run(k, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

func run(k Kind, args []string) error {
	verb := ""
	if len(args) == 1 {
		verb = args[0]
	}
	switch verb {
	case "describe":
		b, err := protojson.Marshal(Describe(k))
		if err == nil {
			_, err = os.Stdout.Write(b)
		}
		return err
	case "validate":
		r := &pb.Resource{}
		if err := readJSON(r); err != nil {
			return err
		}
		if err := k.Validate(pb.ToResource(r).Properties); err != nil {
			fmt.Println(strings.ReplaceAll(err.Error(), "\n", " "))
		}
		return nil
	case "serve":
		return serve(k)
	}
	return errors.New("this is a resource type of clusd: it is installed in /usr/lib/clusd/types and run by clusd with describe, validate or serve")
}

func readJSON(r *pb.Resource) error {
	var raw json.RawMessage
	if err := json.NewDecoder(bufio.NewReader(os.Stdin)).Decode(&raw); err != nil {
		return err
	}
	return protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(raw, r)
}

// Describe returns the description that a type sends to clusd.
func Describe(k Kind) *pb.Description {
	d := &pb.Description{
		Protocol: []uint32{Protocol}, Name: k.Name, DisplayName: k.DisplayName, Version: k.Version,
		LooksAliveMs: k.LooksAlive.Milliseconds(), IsAliveMs: k.IsAlive.Milliseconds(),
		PendingTimeoutMs: k.PendingTimeout.Milliseconds(), DeadlockTimeoutMs: k.DeadlockTimeout.Milliseconds(),
		Contained: k.Contained, Validates: k.Check != nil, TypeControl: k.Control != nil,
	}
	for _, p := range k.Properties {
		t := &pb.TypeProperty{Name: p.Name, Format: p.Format.String(), Min: p.Min, Max: p.Max, Required: p.Required, ReadOnly: p.ReadOnly}
		if list := pb.FromProperties(Properties{"": p.Default}); p.Default != nil {
			t.Standard = list[0]
		}
		d.Properties = append(d.Properties, t)
	}
	return d
}

// serve serves one resource until the process is killed.
func serve(k Kind) error {
	if v, err := strconv.ParseUint(os.Getenv(EnvProtocol), 10, 32); err != nil || v != Protocol {
		return fmt.Errorf("clusd asks for version %q of the protocol, this program speaks %d", os.Getenv(EnvProtocol), Protocol)
	}
	l, err := net.Listen("unix", os.Getenv(EnvSocket))
	if err != nil {
		return err
	}
	s := grpc.NewServer()
	pb.RegisterResourceTypeServer(s, &server{kind: k, replies: map[uint64]chan string{}, wake: make(chan struct{}, 1)})
	return s.Serve(l)
}

// server serves one resource, and is the Env of its instance.
type server struct {
	pb.UnimplementedResourceTypeServer
	kind Kind

	wake chan struct{} // signals that there may be events

	mu       sync.Mutex // guards what follows
	instance Instance   // nil before Open
	input    []byte
	events   []*pb.TypeEvent
	number   uint64
	replies  map[uint64]chan string
}

// Open opens the resource.
func (s *server) Open(_ context.Context, in *pb.TypeOpen) (*pb.TypeResult, error) {
	i, err := s.kind.Open(s, pb.ToResource(in.GetResource()))
	if err != nil {
		return result(err), nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.instance = i
	return &pb.TypeResult{}, nil
}

func result(err error) *pb.TypeResult {
	if err == nil {
		return &pb.TypeResult{}
	}
	return &pb.TypeResult{Error: err.Error()}
}

func (s *server) opened() Instance {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.instance
}

// Call runs an entry point.
func (s *server) Call(ctx context.Context, in *pb.TypeCall) (*pb.TypeResult, error) {
	i := s.opened()
	if i == nil {
		return nil, errors.New("not open")
	}
	s.mu.Lock()
	s.input = in.GetIn()
	s.mu.Unlock()
	switch in.GetEntry() {
	case pb.TypeCall_ONLINE:
		return result(i.Online(ctx)), nil
	case pb.TypeCall_OFFLINE:
		return result(i.Offline(ctx)), nil
	case pb.TypeCall_TERMINATE:
		return result(i.Terminate(ctx)), nil
	case pb.TypeCall_LOOKS_ALIVE:
		return result(i.LooksAlive(ctx)), nil
	case pb.TypeCall_IS_ALIVE:
		return result(i.IsAlive(ctx)), nil
	case pb.TypeCall_CLOSE:
		return result(i.Close()), nil
	case pb.TypeCall_ACTIVE:
		active, err := i.Active(ctx)
		r := result(err)
		r.Active = active
		return r, nil
	case pb.TypeCall_ENTRY_UNKNOWN:
	}
	return nil, fmt.Errorf("no entry point %v", in.GetEntry())
}

// Control answers a control code.
func (s *server) Control(ctx context.Context, in *pb.ControlRequest) (*pb.ControlResult, error) {
	const leftToClusd = 1
	r := &pb.ControlResult{Code: leftToClusd}
	if in.GetId() == "" && s.kind.Control != nil {
		r.Out, r.Code = s.kind.Control(ctx, in.GetCode(), in.GetIn())
	} else if c, ok := s.opened().(types.Controller); ok && in.GetId() != "" {
		r.Out, r.Code = c.Control(ctx, in.GetCode(), in.GetIn())
	}
	return r, nil
}

// Events streams the instance's events to clusd.
func (s *server) Events(_ *pb.TypeWatch, out grpc.ServerStreamingServer[pb.TypeEvent]) error {
	for {
		s.mu.Lock()
		list := s.events
		s.events = nil
		s.mu.Unlock()
		for _, e := range list {
			if err := out.Send(e); err != nil {
				return err
			}
		}
		select {
		case <-s.wake:
		case <-out.Context().Done():
			return nil
		}
	}
}

// Reply receives the answer to a Register.
func (s *server) Reply(_ context.Context, in *pb.TypeReply) (*pb.TypeResult, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.replies[in.GetNumber()]; c != nil {
		delete(s.replies, in.GetNumber())
		c <- in.GetError()
	}
	return &pb.TypeResult{}, nil
}

func (s *server) emit(e *pb.TypeEvent) {
	s.mu.Lock()
	s.events = append(s.events, e)
	s.mu.Unlock()
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

func (s *server) Progress(text string) {
	s.emit(&pb.TypeEvent{What: pb.TypeEvent_PROGRESS, Text: text})
}

func (s *server) Status(text string, information uint64) {
	s.emit(&pb.TypeEvent{What: pb.TypeEvent_STATUS, Text: text, Information: information})
}

func (s *server) Failed(reason string) {
	s.emit(&pb.TypeEvent{What: pb.TypeEvent_FAILED, Text: reason})
}

func (s *server) PollLooksAlive(on bool) { s.emit(&pb.TypeEvent{What: pb.TypeEvent_POLL, On: on}) }

func (s *server) Publish(p Properties) {
	s.emit(&pb.TypeEvent{What: pb.TypeEvent_PUBLISH, Published: pb.FromProperties(p)})
}

func (s *server) Register(kind, value string) error {
	c := make(chan string, 1)
	s.mu.Lock()
	s.number++
	number := s.number
	s.replies[number] = c
	s.mu.Unlock()
	s.emit(&pb.TypeEvent{What: pb.TypeEvent_REGISTER, Number: number, Kind: kind, Value: value})
	if text := <-c; text != "" { // if clusd does not answer, it kills this process
		return errors.New(text)
	}
	return nil
}

func (s *server) Input() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.input
}
