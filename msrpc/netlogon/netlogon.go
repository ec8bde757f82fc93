// Package netlogon asks a domain controller to verify NTLM logons of domain users, whose password
// hashes only the domain has. It uses the secure channel of this computer's machine account
// ([MS-NRPC] 3.4, [MS-APDS] 3.1).
package netlogon

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
)

// Timeouts for a whole logon and for connecting to one controller.
const (
	logonTimeout   = 6 * time.Second
	connectTimeout = 2 * time.Second
	connectStagger = 200 * time.Millisecond // delay before the next controller is tried in parallel
)

// Config identifies the domain and the machine account. All fields are required.
type Config struct {
	Domain   string // NetBIOS name
	Computer string // NetBIOS name of the machine account, without its $
	// Secret returns the NT hash of the account's password.
	Secret func() ([16]byte, error)
	// Controllers returns names or addresses of domain controllers, in order of preference.
	Controllers func(ctx context.Context) ([]string, error)
}

// Domain is an auth.Authority. It has one connection, which it opens when a logon needs it.
type Domain struct {
	cfg  Config
	turn chan struct{} // a lock with one token; its holder owns the following fields
	open *channel      // nil if not connected
	good string        // controller to try first: the last one that worked
	bad  string        // controller to try last: the last one that failed to answer

	dial func(ctx context.Context, host string) (*channel, error)
}

// New returns a Domain that is not yet connected.
func New(cfg Config) *Domain {
	d := &Domain{cfg: cfg, turn: make(chan struct{}, 1)}
	d.dial = d.cfg.connect
	d.turn <- struct{}{}
	return d
}

// Logon implements auth.Authority.
func (d *Domain) Logon(l *auth.NetworkLogon) (*auth.Identity, [16]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), logonTimeout)
	defer cancel()
	select {
	case <-d.turn:
		defer func() { d.turn <- struct{}{} }()
	case <-ctx.Done():
		return nil, [16]byte{}, fmt.Errorf("domain %s: other logons are still waiting for a controller", d.cfg.Domain)
	}
	if d.open != nil { // the controller may have closed it long ago
		half, stop := context.WithTimeout(ctx, logonTimeout/2)
		id, key, err := d.ask(half, l)
		stop()
		if d.open != nil {
			return id, key, err
		}
	}
	return d.ask(ctx, l)
}

// ask sends a logon to the connected controller, connecting first if necessary. Any error other
// than a refusal of the user closes the connection.
func (d *Domain) ask(ctx context.Context, l *auth.NetworkLogon) (*auth.Identity, [16]byte, error) {
	fresh := d.open == nil
	if fresh {
		if err := d.connect(ctx); err != nil {
			return nil, [16]byte{}, err
		}
	}
	id, key, err := d.open.logon(ctx, l)
	if reason := auth.Reason(""); err != nil && !errors.As(err, &reason) {
		_ = d.open.Close() // the connection is being discarded
		d.open = nil
		if fresh || !errors.Is(err, io.EOF) { // do not demote a controller for closing an idle connection
			d.good, d.bad = "", d.good
		}
	}
	return id, key, err
}

// connect tries controllers until one accepts the machine account, starting with the last good one.
// It starts the next attempt in parallel every connectStagger, because many controllers of a large
// domain may be unreachable.
func (d *Domain) connect(ctx context.Context) error {
	hosts, err := d.cfg.Controllers(ctx)
	if err != nil {
		return fmt.Errorf("domain %s: find a controller: %w", d.cfg.Domain, err)
	}
	hosts = slices.Clone(hosts)
	rank := map[string]int{d.bad: 1, d.good: -1}
	slices.SortStableFunc(hosts, func(a, b string) int { return rank[a] - rank[b] })
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type outcome struct {
		*channel
		host string
		err  error
	}
	results, running := make(chan outcome), 0
	next := func() {
		if len(hosts) > 0 {
			host := hosts[0]
			hosts = hosts[1:]
			running++
			go func() {
				c, failed := d.dial(ctx, host)
				results <- outcome{c, host, failed}
			}()
		}
	}
	stagger := time.NewTicker(connectStagger)
	defer stagger.Stop()
	err = errors.New("no controller is known")
	for next(); running > 0; {
		select {
		case <-stagger.C:
			next()
		case r := <-results:
			running--
			switch {
			case r.err != nil && d.open == nil:
				err = fmt.Errorf("controller %s: %w", r.host, r.err)
				next()
			case r.err == nil && d.open == nil:
				d.open, d.good, hosts = r.channel, r.host, nil
				cancel() // stop the other attempts
			case r.err == nil:
				_ = r.Close()
			}
		}
	}
	if d.open == nil {
		return fmt.Errorf("domain %s: %w", d.cfg.Domain, err)
	}
	return nil
}

// Check opens and closes a secure channel to one controller.
func (d *Domain) Check(ctx context.Context, host string) error {
	_, err := d.CheckName(ctx, host)
	return err
}

// CheckName is Check, and also returns the name by which requests address the controller.
func (d *Domain) CheckName(ctx context.Context, host string) (string, error) {
	c, err := d.cfg.connect(ctx, host)
	if err != nil {
		return "", err
	}
	return c.server, c.Close()
}

// channel is a secure-channel connection to one controller.
type channel struct {
	*msrpc.Client
	cfg     *Config
	server  string // the controller's name
	options uint32 // those that the controller has granted
}

// handle returns the controller's name as requests carry it, [MS-NRPC] 3.5.4.1.
func (c *channel) handle() *string {
	name := `\\` + c.server
	return &name
}

// wrongName explains statusInvalidComputerName.
func (c *channel) wrongName() error {
	return fmt.Errorf("it does not accept %s as its name (status 0x%08x): put its own host name into auth.domain_controllers, not an address or alias",
		c.server, uint32(statusInvalidComputerName))
}

var logonInterface = msrpc.SyntaxID{ID: *uuid.MustParse("12345678-1234-abcd-ef00-01234567cffb"), Major: 1}

func (cfg *Config) connect(ctx context.Context, host string) (*channel, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	secret, err := cfg.Secret()
	if err != nil {
		return nil, err
	}
	port, err := msrpc.MapEndpoint(ctx, net.JoinHostPort(host, "135"), logonInterface)
	if err != nil {
		return nil, fmt.Errorf("look up the Netlogon port: %w", err)
	}
	addr := net.JoinHostPort(host, fmt.Sprint(port))
	c := &channel{cfg: cfg, server: serverName(ctx, host, addr)}
	if c.Client, err = msrpc.Dial(ctx, addr); err != nil {
		return nil, err
	}
	key, err := c.authenticate(ctx, secret)
	if closeErr := c.Close(); err == nil {
		err = closeErr
	}
	if err != nil {
		return nil, err
	}
	if c.Client, err = msrpc.Dial(ctx, addr); err != nil {
		return nil, err
	}
	err = c.bind(ctx, &msrpc.Bind{Auth: auth.NewNetlogonClient(cfg.Domain, cfg.Computer, key), AuthType: auth.TypeNetlogon, Level: auth.LevelPrivacy})
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// serverName returns the name of the controller host, whose Netlogon endpoint is addr. Windows
// refuses an address in place of its name, so a controller that is given by address is asked for
// it. A false answer is harmless, because the secure channel authenticates the controller. Without
// an answer the address is used, which Samba accepts.
func serverName(ctx context.Context, host, addr string) string {
	if _, err := netip.ParseAddr(host); err != nil {
		return host
	}
	client, err := msrpc.Dial(ctx, addr)
	if err != nil {
		return host
	}
	c, probe := &channel{Client: client}, &auth.NameProbe{}
	err = c.bind(ctx, &msrpc.Bind{Auth: probe, AuthType: auth.TypeNTLM, Level: auth.LevelPrivacy})
	_ = c.Close() // the handshake is abandoned
	if !errors.Is(err, auth.ErrProbeDone) {
		return host
	}
	return probe.Name
}

func (c *channel) bind(ctx context.Context, b *msrpc.Bind) error {
	defer c.until(ctx)()
	b.Contexts = []msrpc.Context{{Abstract: logonInterface, Transfer: []msrpc.SyntaxID{msrpc.SyntaxNDR}}}
	results, err := c.Bind(b)
	if err == nil && (len(results) != 1 || results[0].Result != 0) {
		err = fmt.Errorf("bind rejected: %+v", results)
	}
	return err
}

// until interrupts pending I/O on the connection when ctx ends, unless stop is called first.
func (c *channel) until(ctx context.Context) (stop func()) {
	end := context.AfterFunc(ctx, func() { _ = c.Conn().SetDeadline(time.Unix(1, 0)) })
	return func() { end() }
}

// call encodes in, makes the call and decodes the response into out unless it is nil. It also
// returns the raw output stub.
func (c *channel) call(ctx context.Context, opnum uint16, in, out any) ([]byte, error) {
	defer c.until(ctx)()
	stub, err := ndr.Append(nil, ndr.Format{}, in)
	if err != nil {
		return nil, err
	}
	stub, err = c.Call(0, opnum, stub)
	if err == nil && out != nil {
		_, err = ndr.Decode(stub, ndr.Format{}, out)
	}
	if ctx.Err() != nil {
		err = errors.New("no answer in time")
	}
	return stub, err
}

// authenticate negotiates a session key with the controller, [MS-NRPC] 3.1.4.1. Both sides prove
// that they know the secret.
func (c *channel) authenticate(ctx context.Context, secret [16]byte) (key auth.NetlogonKey, err error) {
	if err = c.bind(ctx, &msrpc.Bind{}); err != nil {
		return key, err
	}
	ask := challengeIn{Server: c.handle(), Computer: c.cfg.Computer}
	rand.Read(ask.Challenge[:])
	var theirs challengeOut
	if _, err = c.call(ctx, netrServerReqChallenge, &ask, &theirs); err != nil {
		return key, err
	}
	key = auth.NewNetlogonKey(secret, ask.Challenge, theirs.Challenge)
	var proof authenticateOut
	_, err = c.call(ctx, netrServerAuthenticate3, &authenticateIn{
		Server: c.handle(), Account: c.cfg.Computer + "$", Kind: workstationSecureChannel, Computer: c.cfg.Computer,
		Credential: key.Credential(ask.Challenge), Options: offeredOptions,
	}, &proof)
	if err != nil {
		return key, err
	}
	expected := key.Credential(theirs.Challenge)
	switch {
	case theirs.Status == statusInvalidComputerName || proof.Status == statusInvalidComputerName:
		return key, c.wrongName()
	case theirs.Status != 0 || proof.Status != 0:
		return key, fmt.Errorf("it refuses the machine account %s$ (status 0x%08x): the password in the keytab differs from the domain's, or the account does not exist",
			c.cfg.Computer, theirs.Status|proof.Status)
	case subtle.ConstantTimeCompare(expected[:], proof.Credential[:]) != 1:
		return key, errors.New("it does not know the password of the machine account, so it is not a genuine controller")
	case proof.Options&requiredOptions != requiredOptions:
		return key, errors.New("it does not support AES")
	}
	c.options = proof.Options
	return key, nil
}

// logon asks the controller to verify a user's logon, [MS-NRPC] 3.4.5.3.2.
func (c *channel) logon(ctx context.Context, l *auth.NetworkLogon) (*auth.Identity, [16]byte, error) {
	const machinesToo = 0x820 // also allow machine and controller accounts, [MS-NRPC] 2.2.1.4.15
	info := &networkInfo{
		Domain: newUnicode(l.Domain), Control: machinesToo, User: newUnicode(l.User), Workstation: newUnicode(l.Workstation),
		Challenge: l.Challenge, NT: newByteString(l.NT), LM: newByteString(l.LM),
	}
	level := uint16(logonNetwork)
	if c.options&optionTransitive != 0 {
		level = logonNetworkTransitive
	}
	stub, err := c.call(ctx, netrLogonSamLogonEx, &logonIn{
		Server: c.handle(), Computer: &c.cfg.Computer, Level: level, Union: level, Logon: info, Validation: validationSamInfo4,
	}, nil)
	if err != nil {
		return nil, [16]byte{}, fmt.Errorf("controller %s: %w", c.server, err)
	}
	return c.verdict(stub)
}

// verdict parses the output parameters: the validation union, the authoritative flag, extra flags
// and the status.
func (c *channel) verdict(stub []byte) (*auth.Identity, [16]byte, error) {
	const union, minSize = 8, 8 + 4 + 4 + 4
	if len(stub) < minSize {
		return nil, [16]byte{}, errors.New("the controller's response is truncated")
	}
	status := binary.LittleEndian.Uint32(stub[len(stub)-4:])
	if reason, ok := reasons[status]; ok {
		return nil, [16]byte{}, reason
	}
	if status == statusInvalidComputerName {
		return nil, [16]byte{}, fmt.Errorf("controller %s: %w", c.server, c.wrongName())
	}
	if status != 0 || binary.LittleEndian.Uint32(stub[4:]) == 0 {
		return nil, [16]byte{}, fmt.Errorf("the controller returned no logon decision, status 0x%08x", status)
	}
	return auth.ParseValidation(stub[union:], c.cfg.Domain)
}
