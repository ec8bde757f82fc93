package address

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"clusd/internal/text/usertext"
)

const (
	maxKeyFile = 4 << 20 // bytes
	tsigFudge  = 300     // allowed clock skew in seconds, RFC 8945
)

// keytabMagic begins a Kerberos keytab.
var keytabMagic = []byte{5, 2}

// updateKey is the contents of DnsKeyFile.
type updateKey interface {
	// signerFor returns the signer for the updates of a zone on one server.
	signerFor(ctx context.Context, s *dnsServer, zone string) (signer, error)
}

// signer signs messages and verifies their replies.
type signer interface {
	// sign adds a TSIG record to m, and gives c the means to compute it.
	sign(c *dns.Client, m *dns.Msg)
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

func (k *tsigKey) signerFor(context.Context, *dnsServer, string) (signer, error) { return k, nil }

func (k *tsigKey) sign(c *dns.Client, m *dns.Msg) {
	c.TsigSecret = map[string]string{k.name: k.secret}
	m.SetTsig(k.name, k.algorithm, tsigFudge, time.Now().Unix())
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
