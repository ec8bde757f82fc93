package client

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	krbclient "github.com/oiweiwei/gokrb5.fork/v9/client"
	"github.com/oiweiwei/gokrb5.fork/v9/config"
	"github.com/oiweiwei/gokrb5.fork/v9/credentials"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/errorcode"

	"clusd/msrpc/auth"
)

// ErrNoTickets says that nobody has logged on to a realm here.
var ErrNoTickets = errors.New("there are no Kerberos tickets")

// Tickets are what a user has logged on to a Kerberos realm with, as kinit keeps it.
type Tickets struct {
	client    *krbclient.Client
	principal []string // parts of the user's name
	realm     string
}

// User is the name of their owner.
func (t *Tickets) User() string { return strings.Join(t.principal, "/") + "@" + t.realm }

// LoadTickets reads the cache that KRB5CCNAME names, else the one of the configuration that KRB5_CONFIG names, else the user's own in /tmp.
func LoadTickets(getenv func(string) string) (*Tickets, error) {
	name := getenv("KRB5CCNAME")
	if name == "" {
		name = defaultCache(getenv("KRB5_CONFIG"))
	}
	path, err := ticketCache(name)
	if err != nil {
		return nil, err
	}
	cache, err := readCache(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w in %s: run kinit", ErrNoTickets, path)
	}
	if err != nil {
		return nil, fmt.Errorf("Kerberos tickets in %s: %w", path, err) //nolint:staticcheck // it is a name
	}
	t := &Tickets{principal: cache.DefaultPrincipal.PrincipalName.NameString, realm: cache.GetClientRealm()}
	valid := func(c *credentials.Credential) bool {
		return c.Server.PrincipalName.NameString[0] == "krbtgt" && time.Now().Before(c.EndTime)
	}
	if !slices.ContainsFunc(cache.GetEntries(), valid) {
		return nil, fmt.Errorf("the Kerberos tickets of %s in %s have expired: run kinit", t.User(), path)
	}
	conf, err := realmConfig(getenv("KRB5_CONFIG"))
	if err != nil {
		return nil, err
	}
	if t.client, err = krbclient.NewFromCCache(cache, conf); err != nil {
		return nil, fmt.Errorf("Kerberos tickets in %s: %w", path, err) //nolint:staticcheck // it is a name
	}
	return t, nil
}

// defaultCache is what the configuration calls the user's cache; "" when it is silent. On Fedora and its like that is no file.
func defaultCache(path string) string {
	text, err := os.ReadFile(configPath(path))
	if err != nil {
		return ""
	}
	m := regexp.MustCompile(`(?m)^\s*default_ccache_name\s*=\s*(\S+)`).FindSubmatch(text)
	if m == nil {
		return ""
	}
	uid := strconv.Itoa(os.Getuid())
	return strings.NewReplacer("%{uid}", uid, "%{euid}", uid, "%{TEMP}", os.TempDir()).Replace(string(m[1]))
}

// ticketCache is the file that a name of a cache means.
func ticketCache(name string) (string, error) {
	kind, path, typed := strings.Cut(name, ":")
	switch {
	case name == "":
		return filepath.Join(os.TempDir(), "krb5cc_"+strconv.Itoa(os.Getuid())), nil
	case !typed:
		return name, nil
	case kind == "FILE":
		return path, nil
	case kind == "DIR" && strings.HasPrefix(path, ":"):
		return path[1:], nil
	case kind == "DIR":
		primary, err := os.ReadFile(filepath.Join(path, "primary"))
		if errors.Is(err, fs.ErrNotExist) {
			return filepath.Join(path, "tkt"), nil
		}
		return filepath.Join(path, strings.TrimSpace(string(primary))), err
	}
	return "", fmt.Errorf("Kerberos tickets in %s cannot be read, only those in files: "+ //nolint:staticcheck // it is a name
		"export KRB5CCNAME=FILE:$HOME/.krb5cc and run kinit, or give --user", name)
}

// readCache reads a cache. The parser takes what it reads for whole, so that a damaged file makes it panic.
func readCache(path string) (c *credentials.CCache, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	defer func() {
		if recover() != nil {
			err = errors.New("the file is damaged: run kinit")
		}
	}()
	c = &credentials.CCache{}
	return c, c.Unmarshal(text)
}

// configPath is the file that a value of KRB5_CONFIG means.
func configPath(value string) string {
	path, _, _ := strings.Cut(value, ":") // it may be a list, the first of which counts most
	return cmp.Or(path, "/etc/krb5.conf")
}

// realmConfig reads krb5.conf, if there is one. A realm that it does not describe is looked up in DNS.
func realmConfig(path string) (*config.Config, error) {
	path = configPath(path)
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	conf, err := config.NewFromString(string(text))
	if old := (config.UnsupportedDirective{}); err != nil && !errors.As(err, &old) {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	conf.LibDefaults.DNSLookupKDC = true
	return conf, nil
}

// services are the kinds of service that a node of a cluster is known as, the best one first.
var services = []string{auth.ClassCluster, auth.ClassHost}

// initiator gets a ticket for a host, and a logon with it, as Windows' tools do it.
func (t *Tickets) initiator(host string) (auth.Initiator, error) {
	if net.ParseIP(host) != nil {
		return nil, fmt.Errorf("tickets are for names, not for addresses such as %s: name the node as the domain does, or log on with --user", host)
	}
	for _, service := range services {
		ticket, key, err := t.client.GetServiceTicket(service + "/" + host)
		if err != nil && strings.Contains(err.Error(), errorcode.Lookup(errorcode.KDC_ERR_S_PRINCIPAL_UNKNOWN)) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("ticket of %s for %s/%s: %w", t.User(), service, host, err)
		}
		der, err := ticket.Marshal()
		if err != nil {
			return nil, fmt.Errorf("ticket for %s/%s: %w", service, host, err)
		}
		return auth.NewSPNEGOKerberosClient(auth.ServiceTicket{
			Ticket: der, Client: t.principal, ClientRealm: t.realm, EType: key.KeyType, Key: key.KeyValue,
		}), nil
	}
	return nil, fmt.Errorf("the realm %s knows no service %s/%s: use the name that it knows, as in node1.corp.example, or see clusd keytab check on the node",
		t.realm, auth.ClassCluster, host)
}
