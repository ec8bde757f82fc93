package address

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/miekg/dns"
	"github.com/oiweiwei/gokrb5.fork/v9/keytab"

	"clusd/internal/host/dnsupdate"
	"clusd/internal/host/kdc"
	"clusd/internal/text/usertext"
)

const maxKeyFile = 4 << 20 // bytes

// keytabMagic begins a Kerberos keytab.
var keytabMagic = []byte{5, 2}

// updateKey is the contents of DnsKeyFile.
type updateKey interface {
	// authorize makes s sign the updates of a zone with the key.
	authorize(ctx context.Context, s *dnsupdate.Server, zone string) error
}

// key reads the key file: a Kerberos keytab, or a shared key in the format of tsig-keygen, BIND and
// nsupdate -k. It returns nil if no file is configured.
func (u *update) key() (updateKey, error) {
	if u.keyFile == "" {
		return nil, nil
	}
	info, err := os.Stat(u.keyFile)
	switch {
	case err != nil:
		return nil, fmt.Errorf("property DnsKeyFile: %w: every node that may own the name needs this file", err)
	case !info.Mode().IsRegular() || info.Size() > maxKeyFile:
		return nil, fmt.Errorf("property DnsKeyFile: %s is not a regular file of at most %d MiB", u.keyFile, maxKeyFile>>20)
	case info.Mode().Perm()&0o007 != 0:
		return nil, fmt.Errorf("property DnsKeyFile: %s is accessible to all users: chmod o= it", u.keyFile)
	}
	data, err := os.ReadFile(u.keyFile)
	if err != nil {
		return nil, fmt.Errorf("property DnsKeyFile: %w", err)
	}
	k, err := u.decodeKey(data)
	if err != nil {
		return nil, fmt.Errorf("property DnsKeyFile: %s: %w", u.keyFile, err)
	}
	return k, nil
}

func (u *update) decodeKey(data []byte) (updateKey, error) {
	if bytes.HasPrefix(data, keytabMagic) {
		return parseKerberosKey(data, u.cluster, u.node)
	}
	text, err := usertext.Decode(data)
	if err != nil {
		return nil, err
	}
	return parseKey(text)
}

// tsigKey is a shared key (RFC 8945).
type tsigKey struct{ name, algorithm, secret string }

func (k *tsigKey) authorize(_ context.Context, s *dnsupdate.Server, _ string) error {
	s.SignWith(&dnsupdate.SharedKey{Name: k.name, Algorithm: k.algorithm, Secret: k.secret})
	return nil
}

var keyStatement = regexp.MustCompile(`(?s)key\s+"?([^"\s{]+)"?\s*\{(.*?)\}`)

func parseKey(text string) (*tsigKey, error) {
	m := keyStatement.FindStringSubmatch(text)
	if m == nil {
		return nil, errors.New(`no statement key "NAME" { algorithm hmac-sha256; secret "..."; }; in it, and it is not a keytab`)
	}
	k := &tsigKey{name: dns.CanonicalName(m[1])}
	for statement := range strings.SplitSeq(m[2], ";") {
		name, value, _ := strings.Cut(strings.TrimSpace(statement), " ")
		value = strings.Trim(strings.TrimSpace(value), `"`)
		switch name {
		case "algorithm":
			k.algorithm = dns.CanonicalName(value)
		case "secret":
			k.secret = value
		}
	}
	if !slices.Contains([]string{dns.HmacSHA1, dns.HmacSHA224, dns.HmacSHA256, dns.HmacSHA384, dns.HmacSHA512}, k.algorithm) {
		return nil, fmt.Errorf("algorithm %q is not one of hmac-sha1, hmac-sha224, hmac-sha256, hmac-sha384 and hmac-sha512", k.algorithm)
	}
	if k.secret == "" {
		return nil, errors.New("the key has no secret")
	}
	return k, nil
}

// kerberosKey is the account in a keytab that signs updates (RFC 3645, [MS-GSSA]).
type kerberosKey struct {
	keys    *keytab.Keytab
	account string // "CLUS1$@CORP.EXAMPLE"
}

// parseKerberosKey selects the cluster's account in a keytab, or else its only principal. Active
// Directory lets only the creator of a record change it, so an account of one node would not do.
func parseKerberosKey(data []byte, cluster, node string) (*kerberosKey, error) {
	keys, err := kdc.ParseKeytab(data)
	if err != nil {
		return nil, err
	}
	var principals []string
	for _, e := range keys.Entries {
		if p := e.Principal.String(); !slices.Contains(principals, p) {
			principals = append(principals, p)
		}
	}
	accountOf := func(name string) int {
		return slices.IndexFunc(principals, func(p string) bool { return strings.HasPrefix(strings.ToUpper(p), strings.ToUpper(name)+"$@") })
	}
	if i := accountOf(cluster); i >= 0 {
		return &kerberosKey{keys, principals[i]}, nil
	}
	if len(principals) == 1 && accountOf(node) < 0 {
		return &kerberosKey{keys, principals[0]}, nil
	}
	return nil, fmt.Errorf("the keytab has no key of the cluster's account %s$: add its keys, or use a keytab with a single principal that all nodes share", cluster)
}

func (k *kerberosKey) authorize(ctx context.Context, s *dnsupdate.Server, zone string) error {
	return s.Negotiate(ctx, zone, k.account, func(host string) (*kdc.Session, error) {
		return kdc.Login(ctx, k.keys, k.account, net.JoinHostPort(host, kdc.Port), true)
	})
}
