//go:build system || long

package agent_test

import (
	"crypto/tls"
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"clusd/internal/api/postgres"
	"clusd/internal/testkit/need"
)

// certifiedName returns the name in the certificate that the server presents.
func (n *node) certifiedName() (string, error) {
	conn, err := n.connect(n.c.t.Context(), "sslmode=require")
	if err != nil {
		return "", err
	}
	defer conn.Close(n.c.t.Context())
	return conn.Conn().(*tls.Conn).ConnectionState().PeerCertificates[0].Subject.CommonName, nil
}

// Every member loads the administrator's certificate when its files change, and reports a broken one.
func TestOwnCertificateIsRenewed(t *testing.T) {
	t.Parallel()
	need.Programs(t, "openssl")
	db := newCluster(t, 2, nil)
	dir := db.mkdir("tls")
	certificate, key := filepath.Join(dir, "own.crt"), filepath.Join(dir, "own.key")
	issue := func(name string) {
		db.run(exec.Command("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
			"-subj", "/CN="+name, "-out", certificate, "-keyout", key))
		db.run(exec.Command("chown", "--reference", dir, key))
	}
	await := func(want string) {
		for _, n := range db.nodes {
			db.wait(func() error {
				got, err := n.certifiedName()
				if err == nil && got != want {
					return fmt.Errorf("%s presents the certificate %q, want %q", n.name, got, want)
				}
				return err
			})
		}
	}
	issue("first")
	db.properties[postgres.PropParameters] = []string{"shared_buffers=4MB", "ssl=on", "ssl_cert_file=" + certificate, "ssl_key_file=" + key}
	db.adopt()
	await("first")
	issue("second")
	await("second")

	db.run(exec.Command("truncate", "--size=10", key))
	for _, n := range db.nodes {
		n.awaitFinding(postgres.SettingRefused, "may not work at the next start")
	}
	await("second")
	issue("third")
	await("third")
}
