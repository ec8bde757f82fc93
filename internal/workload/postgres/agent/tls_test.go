package agent

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"testing"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgconf"
	"clusd/internal/workload/postgres/pgdata"
)

func TestRenewalKeepsTheAuthority(t *testing.T) {
	now, names := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC), []string{"192.0.2.1", "2001:db8::1", "db.example.com"}
	issue := func(secret string, at time.Time) certificate {
		c, err := issueCertificate(secret, names, at)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	first, later := issue("secret", now), now.Add(certificateLife/2)
	if !first.suits("secret", names, now.Add(time.Hour)) {
		t.Error("a new certificate is renewed")
	}
	if first.suits("secret", names, later) || first.suits("secret", names, now.Add(-clockMargin)) ||
		first.suits("other", names, now) || first.suits("secret", names[1:], now) {
		t.Error("a certificate is kept, although the time, the secret or the names have changed")
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(first.authority))
	for _, secret := range []string{"secret", "other"} {
		next := issue(secret, later)
		pair, err := tls.X509KeyPair([]byte(next.withKey), []byte(next.withKey))
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			_, err = pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: name, CurrentTime: now.Add(certificateLife + time.Hour)})
			if same := secret == "secret"; (err == nil) != same || (next.authority == first.authority) != same {
				t.Errorf("%s, %s: %v", secret, name, err)
			}
		}
	}
}

// Clients trust the authority that an earlier version has derived.
func TestAuthorityNeverChanges(t *testing.T) {
	authority, key, err := deriveAuthority("secret")
	if err != nil {
		t.Fatal(err)
	}
	public, err := key.PublicKey.Bytes()
	if got := fmt.Sprintf("%s %.8x", authority.Subject, public); got != "CN=clusd PostgreSQL 07775fe919900d8d 046221718d2f8565" {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestWhoseCertificate(t *testing.T) {
	offered, required := tlsConfig{secret: "s"}, tlsConfig{secret: "s", mode: postgres.TLSRequired}
	const ours, theirs, nothing = "[{ssl on} {ssl_cert_file f} {ssl_key_file f}]", "[{ssl on}]", "[]"
	for _, c := range []struct {
		config tlsConfig
		set    pgconf.Choices
		want   string
	}{
		{tlsConfig{}, pgconf.Choices{pgconf.FromParameters + "ssl": "on"}, nothing},
		{offered, nil, ours},
		{offered, pgconf.Choices{pgconf.FromParameters + "ssl": "off"}, nothing},
		{offered, pgconf.Choices{pgconf.FromFiles + "ssl_cert_file": debianPlaceholder}, ours},
		{required, pgconf.Choices{pgconf.FromParameters + "ssl": "off"}, ours},
		{required, pgconf.Choices{pgconf.FromFiles + "ssl_cert_file": "own.crt"}, theirs},
	} {
		if got := fmt.Sprint(c.config.settings(pgdata.NewDirectory(t.TempDir(), nil), c.set, "f")); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
