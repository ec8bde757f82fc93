package smb

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"clusd/internal/host/samba"
	"clusd/msrpc/auth"
)

// recheckInterval is how often a connection checks that its account is unchanged and has access.
const recheckInterval = time.Second

// conn is one client's connection.
type conn struct {
	*Server
	client  *net.TCPConn
	end     context.CancelFunc
	users   users
	smbd    *smbd
	tickets *auth.Handover // nil if the connection has no Kerberos
	ntlm    ntlmLogon

	user       atomic.Pointer[user] // set once, when an account with access has logged on
	vouched    atomic.Pointer[user] // set once, before smbd gets the first logon that clusd has accepted
	hasSession atomic.Bool          // smbd has accepted a logon, with or without access

	// owned by the goroutine that relays responses
	pending  []byte // the incomplete last line of the audit log
	answered bool   // smbd has sent a response
}

// serveConn serves a connection until either side closes it or ctx ends.
func (s *Server) serveConn(ctx context.Context, client *net.TCPConn) {
	ctx, end := context.WithCancel(ctx)
	defer end()
	defer client.Close() //nolint:errcheck // nothing is buffered
	context.AfterFunc(ctx, func() { _ = client.Close() })
	c := &conn{Server: s, client: client, end: end}
	timeout := time.AfterFunc(logonTimeout, func() {
		if c.user.Load() == nil {
			end()
		}
	})
	defer timeout.Stop()
	first := make([]byte, 1) // a port scan starts no process
	if _, err := io.ReadFull(client, first); err != nil || !sleep(ctx, s.startDelay()) {
		return
	}
	dir, err := os.MkdirTemp(s.dir, "")
	if err == nil {
		defer os.RemoveAll(dir) //nolint:errcheck // Stop and the next start try again
		err = c.run(ctx, dir, first)
	}
	if err != nil {
		s.report(netip.Addr{}, err)
	}
}

// run starts an smbd in dir and relays the connection, whose first bytes have been read. It returns
// an error if smbd could not start.
func (c *conn) run(ctx context.Context, dir string, first []byte) (err error) {
	var accounts []*auth.Account
	if c.cfg.Accounts != nil {
		accounts = c.cfg.Accounts.All()
	}
	c.users = newUsers(accounts, c.cfg.Security(ctx))
	if k := c.cfg.Kerberos; k != nil && k.Available() {
		c.tickets = k
	}
	if err = c.configure(dir); err != nil {
		return fmt.Errorf("configure smbd: %w", err)
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	defer c.end()
	if err = c.listenPipes(ctx, dir, &wg); err != nil {
		return fmt.Errorf("create the pipes for smbd: %w", err)
	}
	if c.smbd, err = startSmbd(dir); err != nil {
		return fmt.Errorf("start smbd: %w", err)
	}
	defer c.smbd.audit.Close() //nolint:errcheck // nothing is buffered
	context.AfterFunc(ctx, func() { _ = c.smbd.conn.Close() })
	wg.Go(func() { c.relayRequests(ctx, first) })
	wg.Go(func() { c.recheck(ctx) })
	c.relayResponses(ctx)
	exited, grace := ctx.Err() == nil, time.Duration(0)
	if c.end(); exited { // smbd has closed the connection
		grace = time.Second
	}
	how := c.smbd.stop(grace)
	c.readAudit(ctx) // a client that does not wait for the response is audited and counted too
	switch {
	case !exited || how == nil:
	case !c.answered:
		return samba.Explain(fmt.Errorf("smbd ended at once (%w): %s", how, c.smbd.lastLine()))
	default:
		c.log.Warn().Err(how).Stringer("remote", c.client.RemoteAddr()).Msg("smbd ended; the client's next connection starts a new one")
	}
	return nil
}

// relayRequests copies from the client to smbd, and ends the connection when the client has left.
func (c *conn) relayRequests(ctx context.Context, first []byte) {
	edit := func(message []byte) []byte { return c.checkRequest(ctx, message) }
	for part := range frames(io.MultiReader(bytes.NewReader(first), c.client), edit) {
		if _, err := c.smbd.conn.Write(part); err != nil {
			return // relayResponses notices that smbd has ended
		}
	}
	c.end()
}

// checkRequest checks the logon in a request, if smbd cannot. It returns the message that replaces
// the request, or nil.
func (c *conn) checkRequest(ctx context.Context, message []byte) []byte {
	s, ok := parseSetup(message)
	if !ok || s.response || c.tickets == nil {
		return nil
	}
	c.checkTicket(ctx, s.token())
	return c.checkNTLM(ctx, s)
}

// relayResponses copies from smbd to the client. Before it passes anything on, it handles the
// logons that smbd has logged.
func (c *conn) relayResponses(ctx context.Context) {
	for part := range frames(c.smbd.conn, c.ntlm.editResponse) {
		if !c.answered {
			c.answered = true
			c.report(netip.Addr{}, nil)
		}
		if c.readAudit(ctx); ctx.Err() != nil {
			return
		}
		err := c.client.SetWriteDeadline(time.Now().Add(writeTimeout))
		if _, failed := c.client.Write(part); errors.Join(err, failed) != nil {
			c.end()
			return
		}
	}
}

// recheck ends the connection when its account is removed or changed, or loses its access.
func (c *conn) recheck(ctx context.Context) {
	for sleep(ctx, recheckInterval) {
		u := c.user.Load()
		if u == nil {
			continue
		}
		if err := c.stillValid(ctx, u); err != nil && ctx.Err() == nil {
			c.describe(c.audit.Info().Err(err), u).Msg("logged off")
			c.end()
		}
	}
}
