//go:build long

package postgresql

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"slices"
	"testing"
	"time"

	"clusd/conformance/nodes"
	"clusd/internal/api/postgres"
	"clusd/internal/testkit/storetest"
)

// startS3 starts SeaweedFS behind TLS in the clients' network, and returns the flags that name it.
func (c *cluster) startS3() (flags []string) {
	c.tb.Helper()
	ip, dir := nodes.ClientAddress(0), c.tb.TempDir()
	store := storetest.SeaweedFS(c.tb, storetest.Host{IP: ip, Do: c.network.Do}).Location
	address, err := url.Parse(store.Address)
	c.check(err)
	plain, err := url.Parse(address.Query().Get("endpoint"))
	c.check(err, os.WriteFile(dir+"/keys", []byte(store.User+":"+string(store.Key)), 0o600),
		nodes.Command("", "openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", dir+"/key", "-out", dir+"/ca",
			"-subj", "/CN=s3", "-addext", "subjectAltName=DNS:"+ip.String()+",IP:"+ip.String()))
	certificate, err := tls.LoadX509KeyPair(dir+"/ca", dir+"/key")
	var l net.Listener
	c.check(err, c.network.Do(func() (failed error) {
		l, failed = tls.Listen("tcp", ip.String()+":0", &tls.Config{Certificates: []tls.Certificate{certificate}})
		return failed
	}))
	proxy := httputil.NewSingleHostReverseProxy(plain)
	proxy.Transport = &http.Transport{DialContext: c.dial, DisableCompression: true}
	server := &http.Server{Handler: proxy}
	go server.Serve(l)
	c.tb.Cleanup(func() { server.Close() })
	return []string{
		"--repository", "s3://" + address.Host + "/shop", "--endpoint", "https://" + l.Addr().String(),
		"--ca-file", dir + "/ca", "--key-file", dir + "/keys",
	}
}

// The schedule and the retention go on after a switchover. A restore needs only the repository and
// its passphrase.
func TestBackupToS3(t *testing.T) {
	c := startWithShare(t)
	_, standbys := c.roles()
	s3 := c.startS3()
	with := func(more ...string) []string { return slices.Concat(s3, more) }
	s3 = with("--passphrase-file", c.shared("passphrase"))
	c.check(os.WriteFile(c.shared("passphrase"), []byte("correct horse\n"), 0o600), os.WriteFile(c.shared("wrong"), []byte("stranger:wrong-secret"), 0o600),
		c.failsWith("failed with 403", backupCommand("set", with("--key-file", c.shared("wrong"))...)...))
	c.must(backupCommand("set", with("--schedule", "8s", "--full-schedule", "1s", "--keep", "1")...)...)
	c.awaitBackups(func(postgres.Backup, postgres.Backup) bool { return true })
	c.check(c.failsWith("does not decrypt", backupCommand("set", "--passphrase-file", c.shared("wrong"))...))
	c.passRole(standbys[0])
	switched := time.Now()
	c.awaitBackups(func(first, _ postgres.Backup) bool { return first.Began.After(switched) })
	c.must(backupCommand("set", "--schedule", "24h", "--full-schedule", "7d")...)
	c.must(backupCommand("now")...)
	c.addBatches(2)
	rows := c.acknowledged.Since(time.Time{})
	last := c.currentSegment()
	c.check(c.query(floating, switchWAL))
	c.await(func() error {
		return c.expect(floating, "SELECT last_archived_wal >= '"+last+"' FROM pg_stat_archiver", "true")
	})
	c.must("clone", "offline", name, "--yes", "--wait")
	c.must("resource", "rm", postgres.AddressName(name), "--yes")
	c.must("clone", "rm", name, "--yes")

	restore := func(at time.Time) []string {
		return restoreCommand(with("--time", at.Format(time.RFC3339Nano), parameters())...)
	}
	c.check(c.failsWith("before the oldest backup", restore(switched)...),
		c.failsWith("the archive ends with the commit at", restore(time.Now())...))
	c.must("clone", "set", copyName, postgres.PropRestoreTime+"=")
	c.await(func() error { return c.expect(copyHost, countBatches, "200") })
	lost, err := c.missing(copyHost, rows)
	c.check(err, lossOf("the restored database", lost))
}
