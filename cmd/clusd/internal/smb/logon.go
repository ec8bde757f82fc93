package smb

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"clusd/internal/cluster/audit"
	"clusd/msrpc/auth"
)

// maxAuditLine limits a line of smbd's audit log, in bytes. A longer one ends the connection.
const maxAuditLine = 256 << 10

// event is a line of smbd's audit log. smbd logs an Authentication for each NTLM logon, and an
// Authorization for each session, whatever its mechanism.
type event struct {
	Authentication *struct{ Status, ClientAccount, ClientDomain, Workstation, PasswordType string }
	Authorization  *struct{ AuthType, Account, Domain string }
}

// parseEvent parses a line. It returns the zero event for a line without JSON, such as a header.
// Samba puts text before the JSON in some versions.
func parseEvent(line []byte) (e event, err error) {
	if start := bytes.IndexByte(line, '{'); start >= 0 {
		err = json.Unmarshal(line[start:], &e)
	}
	return e, err
}

// refusal returns the error of a failed NTLM logon, and nil for any other event.
func (e event) refusal() *auth.LogonError {
	a := e.Authentication
	if a == nil || a.Status == "NT_STATUS_OK" {
		return nil
	}
	reason := auth.Reason(a.Status)
	switch {
	case a.ClientAccount == "":
		reason = auth.ReasonAnonymous
	case a.PasswordType == "NTLMv1", a.PasswordType == "LANMan":
		reason = auth.ReasonNTLMv1
	case a.Status == "NT_STATUS_NO_SUCH_USER":
		reason = "unknown user; a user of a domain needs a node in that domain, and a client that offers NTLM's key exchange"
	case a.Status == "NT_STATUS_WRONG_PASSWORD":
		reason = auth.ReasonWrongPassword
	}
	clip := func(s string) string { return strings.ToValidUTF8(s[:min(len(s), 256)], "?") }
	return &auth.LogonError{User: clip(a.ClientAccount), Domain: clip(a.ClientDomain), Workstation: clip(a.Workstation), Reason: reason}
}

// readAudit handles all lines that smbd has logged so far. It waits as long as the logon throttle
// demands, and ends the connection if the client must not get smbd's response.
func (c *conn) readAudit(ctx context.Context) {
	raw, err := c.smbd.audit.SyscallConn()
	var buf [4096]byte
	for n := 1; err == nil && n > 0; {
		err = raw.Read(func(fd uintptr) bool { // never waits
			var failed error
			n, failed = unix.Read(int(fd), buf[:])
			for errors.Is(failed, unix.EINTR) {
				n, failed = unix.Read(int(fd), buf[:])
			}
			return true
		})
		c.pending = append(c.pending, buf[:max(n, 0)]...)
		for err == nil && bytes.IndexByte(c.pending, '\n') >= 0 {
			var line []byte
			line, c.pending, _ = bytes.Cut(c.pending, []byte{'\n'})
			err = c.handleEvent(ctx, line)
		}
		if len(c.pending) > maxAuditLine {
			err = errors.New("a line is too long")
		}
	}
	if err != nil {
		c.pending = nil
		c.log.Warn().Err(err).Stringer("remote", c.client.RemoteAddr()).Msg("failed to read smbd's audit log; closing the connection")
		c.end()
	}
}

// handleEvent audits and throttles one logon.
func (c *conn) handleEvent(ctx context.Context, line []byte) error {
	e, err := parseEvent(line)
	if err != nil {
		return err
	}
	remote := c.client.RemoteAddr()
	wait := c.cfg.Throttle.Before(remote)
	if a := e.Authentication; a != nil && c.users.isStandIn(a.ClientAccount) {
		return nil // checkNTLM has handled the client's own logon
	}
	if refused := e.refusal(); refused != nil {
		c.delay(ctx, wait+c.refuse(refused))
		return nil
	}
	a := e.Authorization
	if a == nil {
		return nil
	}
	c.hasSession.Store(true)
	u := c.users.find(a.Account)
	switch {
	case a.AuthType == "krb5", a.Account == allowedUser:
		u = c.vouched.Load()
	case a.Account == deniedUser:
		return nil // checkNTLM has audited and delayed it
	}
	if u == nil {
		c.refuse(&auth.LogonError{Domain: a.Domain, Reason: auth.ReasonAnonymous})
		c.end()
		return nil
	}
	c.delay(ctx, wait+c.cfg.Throttle.Accepted(remote, u.id.User))
	c.logOn(ctx, u)
	return nil
}

// delay holds back smbd's responses. The logon timeout does not apply to a connection's later
// logons, so a longer delay ends the connection here.
func (c *conn) delay(ctx context.Context, d time.Duration) {
	if sleep(ctx, min(d, logonTimeout)); d > logonTimeout {
		c.end()
	}
}

// refuse audits and counts a failed logon. It returns the delay of the response.
func (c *conn) refuse(why error) time.Duration {
	err, ok := errors.AsType[*auth.LogonError](why)
	if !ok {
		err = &auth.LogonError{Reason: auth.Reason(why.Error())}
	}
	line := c.audit.Warn().Err(err).Stringer("remote", c.client.RemoteAddr()).Str("protocol", "smb")
	if err.User != "" {
		line.Str("user", strings.TrimPrefix(err.Domain+`\`+err.User, `\`))
	}
	line.Msg("authentication refused")
	return c.cfg.Throttle.Refused(c.client.RemoteAddr(), err)
}

// vouchFor notes the user of a logon that clusd has accepted and is about to pass to smbd. smbd's
// audit log does not tell such logons apart, so a second user ends the connection. vouchFor then
// returns false.
func (c *conn) vouchFor(u *user) bool {
	c.vouched.CompareAndSwap(nil, u)
	err := sameUser(c.vouched.Load(), u)
	if err != nil {
		c.deny(u, err)
		c.end()
	}
	return err == nil
}

// sameUser returns an error unless u is the connection's first user, which may be nil.
func sameUser(first, u *user) error {
	if first != nil && first.id.Account() != u.id.Account() {
		return fmt.Errorf("%s has already logged on over this connection", first.id.User)
	}
	return nil
}

// logOn makes u the connection's user, if it has access. A connection has one user, because smbd
// tells a pipe's session only in a format that is private to each version of Samba.
func (c *conn) logOn(ctx context.Context, u *user) {
	err := errNoAccess
	if u.allowed {
		err = c.stillValid(ctx, u)
	}
	if err == nil {
		err = sameUser(c.user.Load(), u)
	}
	if err == nil {
		c.user.CompareAndSwap(nil, u)
		c.describe(c.audit.Info(), u).Msg("logged on")
		return
	}
	c.deny(u, err)
	// smbd itself denies every share and pipe to a listed user without access. That gives the
	// client a clearer error than a closed connection.
	if u.allowed {
		c.end()
	}
}

var errNoAccess = errors.New("the account may not read the cluster")

// stillValid returns an error if the account has changed since smbd started, its logon has
// expired, or it has no access now.
func (c *conn) stillValid(ctx context.Context, u *user) error {
	if u.id.Ended != nil {
		if err := u.id.Ended(); err != nil {
			return err
		}
	}
	if was := u.account; was != nil {
		now, known := c.cfg.Accounts.Lookup(was.Name, "")
		if !known || now.Disabled || now.SID != was.SID || now.NTHash != was.NTHash || !slices.Equal(now.Groups, was.Groups) {
			return errors.New("the account was removed or changed")
		}
	}
	if !mayRead(c.cfg.Security(ctx), u.id) {
		return errNoAccess
	}
	return nil
}

// deny audits the logon of a user who gets no access.
func (c *conn) deny(u *user, why error) {
	who := audit.Caller(u.id, c.client.RemoteAddr(), "SMB session")
	who.User = u.id.User // the lines of SMB have the domain in a field of its own
	audit.Write(&c.audit, &audit.Record{
		Who: who, Outcome: audit.Denied, Err: why, Fields: []audit.Field{{Key: "domain", Value: u.id.Domain}, {Key: "protocol", Value: "smb"}},
	})
}

func (c *conn) describe(line *zerolog.Event, u *user) *zerolog.Event {
	return line.Str("user", u.id.User).Str("domain", u.id.Domain).Str("sid", u.id.SID).
		Stringer("remote", c.client.RemoteAddr()).Str("protocol", "smb")
}
