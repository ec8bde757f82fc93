// Package directory manages computer accounts in Active Directory or a Samba domain, over LDAP.
//
// Every connection is authenticated in both directions and encrypted with Kerberos. It therefore
// needs no certificate, and satisfies controllers that demand signing. All I/O ends with the
// context of Dial.
package directory

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"

	"clusd/internal/host/kdc"
)

const (
	port           = "389"
	dialTimeout    = 3 * time.Second
	requestTimeout = 10 * time.Second
)

// Errors that callers branch on.
var (
	ErrNoAccess = errors.New("the account lacks the right")
	ErrNotFound = errors.New("the domain has no such object")
)

// Controllers returns the controllers that DNS lists for a domain, in order of preference.
func Controllers(ctx context.Context, domain string) ([]string, error) {
	_, found, err := net.DefaultResolver.LookupSRV(ctx, "ldap", "tcp", "dc._msdcs."+strings.ToLower(domain))
	if err != nil {
		return nil, err
	}
	hosts := make([]string, len(found))
	for i, srv := range found {
		hosts[i] = strings.TrimSuffix(srv.Target, ".")
	}
	return hosts, nil
}

// NameServers returns the servers that DNS lists for the zone of a domain.
func NameServers(ctx context.Context, domain string) ([]string, error) {
	found, err := net.DefaultResolver.LookupNS(ctx, strings.ToLower(domain)+".")
	var hosts []string
	for _, ns := range found {
		hosts = append(hosts, strings.TrimSuffix(ns.Host, "."))
	}
	return hosts, err
}

// Conn is a connection to one controller. It is not safe for concurrent use.
type Conn struct {
	Controller string // its name in DNS

	ldap          *ldap.Conn
	stop          func() bool
	base, configs string // the naming contexts of the domain and of the forest's configuration
}

// Dial connects to the controller host as the account of session. The caller must close the result.
func Dial(ctx context.Context, host string, session *kdc.Session) (*Conn, error) {
	socket, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", net.JoinHostPort(host, port))
	if err != nil {
		return nil, err
	}
	layer := newSecurityLayer(socket, session)
	c := &Conn{ldap: ldap.NewConn(layer, false), stop: context.AfterFunc(ctx, func() { socket.Close() })}
	c.ldap.SetTimeout(requestTimeout)
	c.ldap.Start()
	if err = c.bind(layer, strings.ToLower(session.Client.Credentials.Domain())); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// bind logs on, and reads the naming contexts over the protected connection.
func (c *Conn) bind(layer *securityLayer, domain string) error {
	root, err := c.read("", "dnsHostName")
	if err != nil {
		return fmt.Errorf("ask the controller for its name: %w", err)
	}
	// That answer is not authenticated. But only a controller of the domain has a service name of
	// this form.
	c.Controller = strings.ToLower(root.GetEqualFoldAttributeValue("dnsHostName"))
	service := "ldap/" + c.Controller + "/" + domain
	if err = c.ldap.GSSAPIBind(layer, service, ""); err == nil {
		err = layer.start()
	}
	if err != nil {
		return fmt.Errorf("log on to %.300q: %w", service, explain(err))
	}
	if root, err = c.read("", "defaultNamingContext", "configurationNamingContext"); err != nil {
		return fmt.Errorf("read the naming contexts: %w", err)
	}
	c.base = root.GetEqualFoldAttributeValue("defaultNamingContext")
	c.configs = root.GetEqualFoldAttributeValue("configurationNamingContext")
	return nil
}

// Close closes the connection.
func (c *Conn) Close() {
	c.stop()
	_ = c.ldap.Close() // every change has been confirmed
}

// Domain describes a domain.
type Domain struct {
	NetBIOS, SID string
	Computers    string // the default container of computer accounts
}

// Domain describes the controller's domain.
func (c *Conn) Domain() (d Domain, _ error) {
	const computersGUID = "aa312825768811d1aded00c04fd8d5cd" // [MS-ADTS] 6.1.1.4
	head, err := c.read(c.base, "objectSid")
	if err != nil {
		return d, fmt.Errorf("read %s: %w", c.base, err)
	}
	if d.SID, err = sidText(head.GetEqualFoldRawAttributeValue("objectSid")); err != nil {
		return d, err
	}
	if d.Computers, err = c.Container("<WKGUID=" + computersGUID + "," + c.base + ">"); err != nil {
		return d, err
	}
	partition, err := c.find("CN=Partitions,"+c.configs, ldap.ScopeSingleLevel, "(nCName="+ldap.EscapeFilter(c.base)+")", "nETBIOSName")
	if err != nil {
		return d, fmt.Errorf("read the domain's NetBIOS name: %w", err)
	}
	d.NetBIOS = partition.GetEqualFoldAttributeValue("nETBIOSName")
	return d, nil
}

// Container returns the distinguished name of a container as the directory spells it.
func (c *Conn) Container(dn string) (string, error) {
	e, err := c.read(dn, "objectClass")
	if err != nil {
		return "", fmt.Errorf("find the container %s: %w", dn, err)
	}
	return e.DN, nil
}

// read returns attributes of one object.
func (c *Conn) read(dn string, attributes ...string) (*ldap.Entry, error) {
	return c.find(dn, ldap.ScopeBaseObject, "(objectClass=*)", attributes...)
}

// find returns the first object that matches a filter, or ErrNotFound.
func (c *Conn) find(base string, scope int, filter string, attributes ...string) (*ldap.Entry, error) {
	return c.search(&ldap.SearchRequest{BaseDN: base, Scope: scope, Filter: filter, Attributes: attributes})
}

func (c *Conn) search(r *ldap.SearchRequest) (*ldap.Entry, error) {
	result, err := c.ldap.Search(r)
	if err != nil {
		return nil, explain(err)
	}
	if len(result.Entries) == 0 {
		return nil, ErrNotFound
	}
	return result.Entries[0], nil
}

// explain turns a result code into an error of one line. It returns nil for nil.
func explain(err error) error {
	e, ok := errors.AsType[*ldap.Error](err)
	switch {
	case !ok:
		return err
	case e.ResultCode == ldap.LDAPResultInsufficientAccessRights:
		return ErrNoAccess
	case e.ResultCode == ldap.LDAPResultNoSuchObject:
		return ErrNotFound
	}
	return fmt.Errorf("%.300s", strings.Join(strings.Fields(strings.ReplaceAll(e.Error(), "\x00", "")), " "))
}
