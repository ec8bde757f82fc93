// Package kdc logs on to a Kerberos realm, gets service tickets and protects messages with them. It
// adds to the gokrb5 library what a daemon needs: cancellation, no dependence on krb5.conf, and
// errors that tell an administrator what to fix.
package kdc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/client"
	"github.com/oiweiwei/gokrb5.fork/v9/config"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/errorcode"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/etypeID"
	"github.com/oiweiwei/gokrb5.fork/v9/keytab"
	"github.com/oiweiwei/gokrb5.fork/v9/krberror"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
	"github.com/oiweiwei/gokrb5.fork/v9/types"
)

// Port is the TCP port of a KDC.
const Port = "88"

const dialTimeout = 3 * time.Second // per KDC

// Causes that the errors of this package wrap.
var (
	ErrUnreachable    = errors.New("no KDC answers")
	ErrWrongKey       = errors.New("the domain has another key: the password was changed after the export; export the keytab again")
	ErrWrongRealm     = errors.New("the KDC serves another realm")
	ErrUnknownService = errors.New("the domain does not know that service principal name")
	ErrUnknownAccount = errors.New("the domain has no such account")
	ErrDisabled       = errors.New("the account is disabled, expired or locked out")
	ErrClock          = errors.New("this node's clock is more than five minutes off the domain's")
)

// causes explains the error codes of RFC 4120 7.5.9 that a wrong setup produces.
var causes = map[int32]error{
	errorcode.KDC_ERR_PREAUTH_FAILED:      ErrWrongKey,
	errorcode.KDC_ERR_WRONG_REALM:         ErrWrongRealm,
	errorcode.KDC_ERR_S_PRINCIPAL_UNKNOWN: ErrUnknownService,
	errorcode.KDC_ERR_C_PRINCIPAL_UNKNOWN: ErrUnknownAccount,
	errorcode.KDC_ERR_CLIENT_REVOKED:      ErrDisabled,
	errorcode.KDC_ERR_KEY_EXPIRED:         errors.New("the account's password has expired"),
	errorcode.KDC_ERR_ETYPE_NOSUPP:        errors.New("there is no common encryption type: enable AES for the account and export the keytab again"),
	errorcode.KRB_AP_ERR_SKEW:             ErrClock,
}

// codeInText finds the error code of a KDC, which the library returns only as text.
var codeInText = regexp.MustCompile(`KRB Error: \((\d{1,3})\)`)

// Explain returns the cause of a Kerberos error in plain words, or err if the cause is not known.
func Explain(err error) error {
	if m := codeInText.FindStringSubmatch(err.Error()); m != nil {
		code, _ := strconv.ParseInt(m[1], 10, 32) // at most three digits
		return cmp.Or(causes[int32(code)], err)
	}
	var e krberror.Krberror
	switch {
	case !errors.As(err, &e):
	case e.RootCause == krberror.DecryptingError:
		return ErrWrongKey
	case e.RootCause == krberror.NetworkingError:
		return fmt.Errorf("%w: %s", ErrUnreachable, e.EText[len(e.EText)-1])
	}
	return err
}

// Guard runs fn and turns a panic into an error. The library panics at some truncated messages.
func Guard(fn func() error) (err error) {
	defer func() {
		if recover() != nil {
			err = errors.New("malformed Kerberos data")
		}
	}()
	return fn()
}

// ParseKeytab parses the contents of a keytab file.
func ParseKeytab(data []byte) (*keytab.Keytab, error) {
	keys := keytab.New()
	if Guard(func() error { return keys.Unmarshal(data) }) != nil {
		return nil, errors.New("the keytab is damaged") // the library's errors quote the keys
	}
	return keys, nil
}

// Session is a logon at a KDC. It is not safe for concurrent use.
type Session struct{ Client *client.Client }

// Login logs on as principal ("CLUS1$@CORP.EXAMPLE") with its newest keys. It asks the KDC at addr
// (host:port). If that is unreachable and search is set, it asks those that DNS lists for the
// realm. All I/O of the session ends with ctx. The caller must close the session.
func Login(ctx context.Context, keys *keytab.Keytab, principal, addr string, search bool) (*Session, error) {
	own := newestKeys(keys, principal)
	if len(own.Entries) == 0 {
		return nil, fmt.Errorf("the keytab has no key of %s", principal)
	}
	who := own.Entries[0].Principal
	var kinds []int32
	for _, e := range own.Entries {
		kinds = append(kinds, e.Key.KeyType)
	}
	conf, settings := clientSetup(&dialer{ctx: ctx, addr: addr, realm: who.Realm, search: search}, kinds...)
	return login(client.NewWithKeytab(strings.Join(who.Components, "/"), who.Realm, own, conf, settings...))
}

// clientSetup returns what a client needs to log on through d, with keys of the given types.
func clientSetup(d *dialer, kinds ...int32) (*config.Config, []func(*client.Settings)) {
	conf := config.New()
	conf.Realms = []config.Realm{{Realm: d.realm, KDC: []string{d.addr}}}
	conf.LibDefaults.UDPPreferenceLimit = 1 // TCP only
	conf.LibDefaults.DefaultTktEnctypeIDs = kinds
	// The library signs messages only with the tokens of RFC 4121, which RC4 does not use.
	conf.LibDefaults.DefaultTGSEnctypeIDs = []int32{
		etypeID.AES256_CTS_HMAC_SHA1_96, etypeID.AES128_CTS_HMAC_SHA1_96, etypeID.AES256_CTS_HMAC_SHA384_192, etypeID.AES128_CTS_HMAC_SHA256_128,
	}
	return conf, []func(*client.Settings){client.DisablePAFXFAST(true), client.Dialer(d)}
}

func login(c *client.Client) (*Session, error) {
	if err := Guard(c.Login); err != nil {
		return nil, Explain(err)
	}
	return &Session{c}, nil
}

// newestKeys returns the keys of a principal that have the highest version. Older keys only serve
// old tickets.
func newestKeys(keys *keytab.Keytab, principal string) *keytab.Keytab {
	own := keytab.New()
	for _, e := range keys.Entries {
		switch {
		case e.Principal.String() != principal:
		case len(own.Entries) == 0 || e.KVNO > own.Entries[0].KVNO:
			own.Entries = []keytab.Entry{e}
		case e.KVNO == own.Entries[0].KVNO:
			own.Entries = append(own.Entries, e)
		}
	}
	return own
}

// Ticket gets a ticket and its session key for a service ("DNS/dc1.corp.example").
func (s *Session) Ticket(service string) (ticket messages.Ticket, key types.EncryptionKey, err error) {
	err = Guard(func() (failed error) {
		ticket, key, failed = s.Client.GetServiceTicket(service)
		return failed
	})
	if err != nil {
		err = Explain(err)
	}
	return ticket, key, err
}

// Close ends the library's goroutine that renews the logon.
func (s *Session) Close() { s.Client.Destroy() }

// Decrypts reports whether any key of a keytab decrypts a ticket.
func Decrypts(keys *keytab.Keytab, ticket messages.Ticket) bool {
	return slices.ContainsFunc(keys.Entries, func(e keytab.Entry) bool {
		return e.Key.KeyType == ticket.EncPart.EType && Guard(func() error { return ticket.Decrypt(e.Key) }) == nil
	})
}

// dialer connects the library to a KDC, and stays with the first one that it reaches.
type dialer struct {
	ctx         context.Context
	addr, realm string
	search      bool
}

// Dial implements client.KDCDialer.
func (d *dialer) Dial(_, _ string) (net.Conn, error) {
	conn, err := d.connect(d.addr)
	if err == nil || !d.search {
		return conn, err
	}
	_, found, _ := net.DefaultResolver.LookupSRV(d.ctx, "kerberos", "tcp", d.realm+".") // the first error is reported
	for _, srv := range found {
		if other, failed := d.connect(net.JoinHostPort(srv.Target, strconv.Itoa(int(srv.Port)))); failed == nil {
			return other, nil
		}
	}
	return nil, fmt.Errorf("%w; DNS lists %d other KDCs of %s", err, len(found), d.realm)
}

func (d *dialer) connect(addr string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(d.ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	d.addr = addr
	return &cancellable{conn, context.AfterFunc(d.ctx, func() { conn.Close() })}, nil
}

// cancellable is a connection that closes when its context ends.
type cancellable struct {
	net.Conn
	stop func() bool
}

func (c *cancellable) Close() error {
	c.stop()
	return c.Conn.Close()
}
