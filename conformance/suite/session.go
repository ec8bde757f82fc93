package suite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"strconv"
	"time"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
	"clusd/opnums/client"
	"clusd/opnums/wire"
)

// timeout is the default of Target.Patience. Only a failing server makes the suite wait this long.
const timeout = 30 * time.Second

// Account holds credentials. Protocol version 3 uses NTLM or Kerberos inside SPNEGO.
type Account struct {
	User, Domain, Password string

	// Tickets, if set, replace the other fields. They rule out version 2, which needs NTLM.
	Tickets *client.Tickets
}

// initiator returns the client side of a logon at host.
func (a Account) initiator(host string, d Dialect) (auth.Initiator, uint8, error) {
	switch {
	case a.Tickets != nil:
		kerberos, err := a.Tickets.Initiator(host)
		return kerberos, auth.TypeSPNEGO, err
	case d.Version == 2:
		return auth.NewNTLMClient(a.User, a.Domain, a.Password), auth.TypeNTLM, nil
	}
	return auth.NewSPNEGOClient(a.User, a.Domain, a.Password), auth.TypeSPNEGO, nil // [MS-CMRP] 2.1
}

// Dialect is a combination of clusapi version, transfer syntax and transport.
type Dialect struct {
	Version uint16
	Syntax  ndr.Syntax
	UDP     bool // connectionless RPC, for version 2 in NDR
}

func (d Dialect) String() string {
	if d.UDP {
		return fmt.Sprintf("%d.0 UDP", d.Version)
	}
	if d.Syntax == ndr.NDR64 {
		return fmt.Sprintf("%d.0 NDR64", d.Version)
	}
	return fmt.Sprintf("%d.0 NDR", d.Version)
}

func (d Dialect) format() ndr.Format { return ndr.Format{Version: d.Version, Syntax: d.Syntax} }

// Status is the Win32 code that a method returns ([MS-ERREF] 2.2).
type Status uint32

func (s Status) Error() string { return "status " + strconv.Itoa(int(s)) }

// Session is a sealed connection, or a client of signed datagrams, for one account and dialect.
// Calls may overlap; see start.
type Session struct {
	rpc     transport
	dialect Dialect
	timeout time.Duration
	stub    []byte
	early   map[uint32]answered // responses that arrived while waiting for another
	sent    callSet             // the requests since the case began

	second SecondClient // if set, it replaces rpc and the codec, and the session supports only call
}

type answered struct {
	stub []byte
	err  error
}

// ErrDialect means that the server does not support a dialect.
var ErrDialect = errors.New("the server does not support this dialect")

// dial connects to a target as one of its accounts.
func dial(ctx context.Context, target *Target, account Account, d Dialect) (*Session, error) {
	return dialInterface(ctx, target, account, d, msrpc.SyntaxID{ID: *uuid.MustParse("b97db8b2-4c63-11cf-bff6-08002be23f2f"), Major: d.Version})
}

func dialInterface(ctx context.Context, target *Target, account Account, d Dialect, iface msrpc.SyntaxID) (*Session, error) {
	if d.Version == 2 && account.Tickets != nil {
		return nil, ErrDialect
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	host, mapper := target.Host, "135"
	if h, p, err := net.SplitHostPort(host); err == nil {
		host, mapper = h, p
	}
	s := &Session{dialect: d, timeout: target.timeout(), early: map[uint32]answered{}}
	if d.UDP {
		rpc, err := dialDatagrams(ctx, target, host, mapper, iface, account)
		if err != nil {
			return nil, err
		}
		s.rpc = rpc
		return s, nil
	}
	port, err := msrpc.MapEndpoint(ctx, net.JoinHostPort(host, mapper), iface)
	if errors.Is(err, msrpc.ErrNotRegistered) {
		return nil, ErrDialect
	}
	if err != nil {
		return nil, err
	}
	logon, kind, err := account.initiator(cmp.Or(target.serviceHost, host), d)
	if err != nil {
		return nil, err
	}
	rpc, err := msrpc.Dial(ctx, net.JoinHostPort(host, strconv.Itoa(int(port))))
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = rpc.Close() })() // interrupts a blocked call
	syntax := msrpc.SyntaxNDR
	if d.Syntax == ndr.NDR64 {
		syntax = msrpc.SyntaxNDR64
	}
	bind := msrpc.Bind{
		Contexts: []msrpc.Context{{Abstract: iface, Transfer: []msrpc.SyntaxID{syntax}}},
		Auth:     logon, AuthType: kind, Level: auth.LevelPrivacy, Flags: msrpc.PFCConcMpx,
	}
	results, err := rpc.Bind(&bind)
	if err == nil && (len(results) != 1 || results[0].Result != 0) {
		err = ErrDialect
	}
	if err != nil {
		return nil, errors.Join(err, rpc.Close())
	}
	s.rpc = connection{rpc}
	return s, nil
}

func (s *Session) close() { _ = s.rpc.Close() }

// methods maps request types to methods. One method has a separate request type for version 2.
var methods = func() map[reflect.Type]*wire.Method {
	all := wire.Methods()
	m := make(map[reflect.Type]*wire.Method, len(all))
	for i := range all {
		m[reflect.TypeOf(all[i].In)] = &all[i]
	}
	return m
}()

// of returns the method for in, which is a pointer to a request struct.
func of(in any) *wire.Method {
	m := methods[reflect.TypeOf(in).Elem()]
	if m == nil {
		panic(fmt.Sprintf("suite: %T is not a request", in))
	}
	return m
}

// start sends a request and does not wait for the answer.
func (s *Session) start(in any) (id uint32, err error) {
	if s.stub, err = ndr.Append(s.stub[:0], s.dialect.format(), in); err != nil {
		return 0, fmt.Errorf("encode: %w", err)
	}
	s.sent.record(s.dialect.Version, in)
	return s.send(of(in).Opnum, s.stub)
}

func (s *Session) send(opnum uint16, stub []byte) (uint32, error) {
	return s.rpc.send(opnum, stub, s.timeout)
}

// wait returns the stub of a response. The error is an RPC fault or a connection error.
func (s *Session) wait(id uint32) ([]byte, error) {
	for {
		if a, ok := s.early[id]; ok {
			delete(s.early, id)
			return a.stub, a.err
		}
		got, stub, err := s.rpc.ReceiveResponse()
		if f := msrpc.Fault(0); err != nil && !errors.As(err, &f) {
			return nil, fmt.Errorf("no answer: %w", err)
		}
		if got == id {
			return stub, err
		}
		s.early[got] = answered{append([]byte(nil), stub...), err}
	}
}

// finish waits for a response and returns a pointer to the decoded struct. A non-zero status is
// returned as the error, together with the response.
func (s *Session) finish(id uint32, m *wire.Method) (any, error) {
	stub, err := s.wait(id)
	if err != nil {
		return nil, err
	}
	out := reflect.New(reflect.TypeOf(m.Out))
	n, err := ndr.Decode(stub, s.dialect.format(), out.Interface())
	if err != nil {
		return nil, fmt.Errorf("answer % x: %w", stub, err)
	}
	if padded := s.dialect.UDP && len(stub) == (n+7)&^7; n != len(stub) && !padded {
		return nil, fmt.Errorf("answer % x: %d trailing bytes", stub, len(stub)-n)
	}
	return withStatus(m, out)
}

// withStatus returns the response to which out points, with a status other than 0 as the error.
func withStatus(m *wire.Method, out reflect.Value) (any, error) {
	if f := out.Elem().FieldByName("RPCStatus"); f.IsValid() && f.Uint() != 0 {
		return nil, fmt.Errorf("the response reports RPC status %d", f.Uint())
	}
	if code := out.Elem().FieldByName("Status").Uint(); code != 0 {
		if h := handlesOf(out.Elem().Type()); len(h) > 0 && !closers[m.Opnum] && !nullHandle(out.Elem().Field(h[0]).Interface()) {
			return nil, fmt.Errorf("status %d, but the handle is not null", code)
		}
		return out.Interface(), Status(code)
	}
	return out.Interface(), nil
}

// notReady is ERROR_CLUSTER_NODE_NOT_READY. The call had no effect, and the client should retry
// ([MS-CMRP] 3.2.4.6).
const notReady = Status(5072)

// call sends a request and waits for the response. It retries while the node is not ready.
func (s *Session) call(in any) (any, error) {
	for end := time.Now().Add(s.timeout); ; time.Sleep(20 * time.Millisecond) {
		out, err := s.callOnce(in)
		if !same(err, notReady) || time.Now().After(end) {
			return out, err
		}
	}
}

func (s *Session) callOnce(in any) (any, error) {
	if s.second != nil {
		return s.callSecond(in)
	}
	id, err := s.start(in)
	if err != nil {
		return nil, err
	}
	return s.finish(id, of(in))
}
