package peer

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// save and load store credentials in an unencrypted file.
func save(c interface{ PEM() ([]byte, error) }, path string) error {
	data, err := c.PEM()
	if err != nil {
		return err
	}
	return WriteSecret(path, data)
}

func load(path string) (*Credentials, error) {
	data, err := ReadSecret(path)
	if err != nil {
		return nil, err
	}
	return ParseCredentials(data)
}

func TestFiles(t *testing.T) {
	dir := t.TempDir()
	ca := testAuthority()
	caFile, nodeFile := filepath.Join(dir, "ca.pem"), filepath.Join(dir, "node.pem")
	cred := testCredentials(ca, testIdentity(3))
	for range 2 { // the second pass overwrites the files
		if err := errors.Join(save(ca, caFile), save(cred, nodeFile)); err != nil {
			t.Fatal(err)
		}
	}
	names, err := os.ReadDir(dir)
	if err != nil || len(names) != 2 {
		t.Errorf("directory holds %v, %v", names, err)
	}
	for _, f := range []string{caFile, nodeFile} {
		if st := must(os.Stat(f)); st.Mode() != 0o600 {
			t.Errorf("%s: %v", f, st.Mode())
		}
	}
	ca2, err := ParseAuthority(must(ReadSecret(caFile)))
	if err != nil || !ca2.key.Equal(ca.key) || !ca2.cert.Equal(ca.cert) || ca2.cluster != testCluster {
		t.Errorf("%+v, %v", ca2, err)
	}
	cred2, err := load(nodeFile)
	if err != nil || cred2.Identity != cred.Identity || len(cred2.Roots) != 1 || len(cred2.cert.Certificate) != 2 || !cred2.NotAfter.Equal(cred.NotAfter) {
		t.Errorf("%+v, %v", cred2, err)
	}
	k1, err1 := KeyFile(filepath.Join(dir, "join.pem"))
	k2, err2 := KeyFile(filepath.Join(dir, "join.pem"))
	if err1 != nil || err2 != nil || !k1.Equal(k2) {
		t.Errorf("%v, %v", err1, err2)
	}
}

func TestDamagedFiles(t *testing.T) {
	ca := testAuthority()
	cred := testCredentials(ca, testIdentity(3))
	dir := t.TempDir()
	good := filepath.Join(dir, "good.pem")
	if err := save(cred, good); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(good)
	if err != nil {
		t.Fatal(err)
	}
	key := strings.SplitAfter(string(text), "-----END PRIVATE KEY-----\n")[0]
	certs := strings.TrimPrefix(string(text), key)
	otherKey, err := encodePEM(testKey())
	if err != nil {
		t.Fatal(err)
	}
	stray := testCredentials(testAuthority(), testIdentity(3))
	strayPEM, err := encodePEM(cred.cert.PrivateKey.(*ecdsa.PrivateKey), cred.cert.Leaf, stray.Roots[0])
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		text string
		mode fs.FileMode
		want string
	}{
		"readable by others":  {string(text), 0o640, "others may read this key (mode 0640); chmod 600 it"},
		"empty":               {"", 0o600, "no private key"},
		"garbage":             {"hello\n", 0o600, "no private key"},
		"cut off":             {string(text[:len(text)-20]), 0o600, "remains after the last part"},
		"no key":              {certs, 0o600, "no private key"},
		"no certificate":      {key, 0o600, "at least the node's and its authority's are needed"},
		"another key":         {string(otherKey) + certs, 0o600, "key and certificate do not belong together"},
		"another authority":   {string(strayPEM), 0o600, "none of the trusted authorities has issued the certificate"},
		"flipped":             {strings.Replace(string(text), "CERTIFICATE-----\nMI", "CERTIFICATE-----\nMJ", 1), 0o600, "certificate is damaged"},
		"something else":      {strings.ReplaceAll(string(text), "CERTIFICATE", "X509 CRL"), 0o600, `unexpected part "X509 CRL"`},
		"too large to be one": {strings.Repeat("x", maxSecretFile+1), 0o600, "too large"},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "node.pem")
			if err = os.WriteFile(path, []byte(c.text), c.mode); err != nil {
				t.Fatal(err)
			}
			if err = os.Chmod(path, c.mode); err != nil {
				t.Fatal(err)
			}
			_, err = load(path)
			if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "\n") {
				t.Errorf("%v; want %q", err, c.want)
			}
			if _, err = ParseAuthority([]byte(c.text)); err == nil {
				t.Error("it was accepted as a CA")
			}
		})
	}
	if _, err = load(filepath.Join(dir, "none")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("no file: %v", err)
	}
	if _, err = ParseAuthority(text); err == nil || !strings.Contains(err.Error(), "2 certificates, not one") {
		t.Errorf("loading a node's file as a CA: %v", err)
	}
	if _, err = load(dir); err == nil || !strings.Contains(err.Error(), "not a regular file") {
		t.Errorf("a directory: %v", err)
	}
}

// A crash at any point leaves either the old or the new file, because the file is never written in
// place.
func TestWriteSecretKeepsTheOldFile(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "k")
	if err := WriteSecret(path, []byte("old")); err != nil {
		t.Fatal(err)
	}
	old, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = old.Close() }()
	if err = WriteSecret(path, []byte("new")); err != nil {
		t.Fatal(err)
	}
	b := make([]byte, 3)
	if _, err = old.Read(b); err != nil || string(b) != "old" {
		t.Errorf("the old file now holds %q", b)
	}
	if err = WriteSecret(filepath.Join(dir, "no", "k"), nil); err == nil {
		t.Error("no error for a directory that does not exist")
	}
	if err = WriteSecret(dir, nil); err == nil {
		t.Error("no error for a directory in place of the file")
	}
	if left, _ := filepath.Glob(filepath.Join(filepath.Dir(dir), ".*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

func TestIdentityOf(t *testing.T) {
	for uri, ok := range map[string]bool{
		"clusd://" + testCluster + "/node/2/copy/18446744073709551615": true,
		"clusd://" + testCluster + "/node/2/copy/18446744073709551616": false,
		"clusd://" + testCluster + "/node/4294967296/copy/1":           false,
		"clusd://" + testCluster + "/node/2/copy/0":                    false,
		"clusd://" + testCluster + "/node/2/copy/07":                   false,
		"clusd://" + testCluster + "/node/2/copy/7/":                   false,
		"clusd://" + testCluster + "/node/2/copy/7?x":                  false,
		"clusd://" + testCluster + "/node/2/copy/7#x":                  false,
		"clusd://" + testCluster + "/node/2/copy/%37":                  false,
		"clusd://" + testCluster + "//node/2/copy/7":                   false,
		"clusd://u@" + testCluster + "/node/2/copy/7":                  false,
		"clusd://" + testCluster + ":80/node/2/copy/7":                 false,
		"clusd://" + strings.ToUpper(testCluster) + "/node/2/copy/7":   false,
		"clusd://" + testCluster + "/host/2/copy/7":                    false,
		"CLUSD://" + testCluster + "/node/2/copy/7":                    true, // the scheme is case-insensitive
		"http://" + testCluster + "/node/2/copy/7":                     false,
		"clusd:///node/2/copy/7":                                       false,
	} {
		u, err := url.Parse(uri)
		if err != nil {
			t.Fatal(err)
		}
		id, err := identityOf(&x509.Certificate{URIs: []*url.URL{u}})
		if (err == nil) != ok || ok && (id.Node != 2 || id.Cluster != testCluster) {
			t.Errorf("%s: %+v, %v", uri, id, err)
		}
	}
	u := testIdentity(2).uri()
	if _, err := identityOf(&x509.Certificate{URIs: []*url.URL{u, u}}); err == nil {
		t.Error("a certificate with two identities was accepted")
	}
}

func TestIssue(t *testing.T) {
	ca := testAuthority()
	p384, err := ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	other := testIdentity(2)
	other.Cluster = "x"
	for name, f := range map[string]func() ([]byte, error){
		"other curve":   func() ([]byte, error) { return ca.Issue(p384.Public(), testIdentity(2), time.Now()) },
		"no key":        func() ([]byte, error) { return ca.Issue(nil, testIdentity(2), time.Now()) },
		"other cluster": func() ([]byte, error) { return ca.Issue(testKey().Public(), other, time.Now()) },
		"no copy":       func() ([]byte, error) { return ca.Issue(testKey().Public(), testIdentity(0), time.Now()) },
	} {
		if _, err := f(); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
	for _, id := range []string{"", "A", "a/b", strings.Repeat("a", 65)} {
		if _, err := NewAuthority(id, time.Now()); err == nil {
			t.Errorf("cluster ID %q was accepted", id)
		}
	}
}

// A node's certificate cannot sign. A certificate that it issued for another replica is refused.
func TestNodeIsNoAuthority(t *testing.T) {
	ca := testAuthority()
	evil := testCredentials(ca, testIdentity(2))
	key := testKey()
	tmpl := &x509.Certificate{
		SerialNumber: serial(), Subject: pkix.Name{CommonName: "NODE1"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}, URIs: []*url.URL{testIdentity(1).uri()},
	}
	der, err := x509.CreateCertificate(rand.Reader, tmpl, evil.cert.Leaf, key.Public(), evil.cert.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	own := testCredentials(ca, testIdentity(3))
	for _, use := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		if _, err = own.verify([]*x509.Certificate{leaf, evil.cert.Leaf, ca.cert}, use, time.Now()); !errors.Is(err, ErrCertificate) {
			t.Errorf("%v", err)
		}
	}
	if _, err = own.verify(nil, x509.ExtKeyUsageClientAuth, time.Now()); !errors.Is(err, ErrCertificate) {
		t.Errorf("no chain: %v", err)
	}
}

// A new CA is introduced without an interruption: first all nodes trust both CAs, then all get new
// certificates.
func TestRotation(t *testing.T) {
	old, young := testAuthority(), testAuthority()
	both := func(by, other *Authority, id ID) *Credentials {
		c, err := by.Credentials(testKey(), testIdentity(id), time.Now(), other.Certificate())
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	a, b := newNode(t, old, 1, nil), newNode(t, old, 2, nil)
	peers := map[ID]Addrs{1: {tcpNode(t, a)}, 2: {tcpNode(t, b)}}
	// step gives a node new credentials and makes both nodes reconnect. A connection may drop
	// meanwhile, because the other side has just closed its end. A connection with a refused
	// certificate never comes up.
	step := func(n *node, c *Credentials) {
		t.Helper()
		if err := n.SetCredentials(c); err != nil {
			t.Fatal(err)
		}
		for _, x := range []*node{a, b} {
			x.SetPeers(nil)
			for len(x.up) > 0 {
				<-x.up
			}
			x.SetPeers(peers)
			for tries := 0; ; tries++ {
				select {
				case <-x.up:
				case err := <-x.lost:
					if tries < 20 {
						continue
					}
					t.Fatal(err)
				}
				break
			}
		}
	}
	step(a, both(old, young, 1))
	step(b, both(old, young, 2))
	step(a, both(young, old, 1))
	step(b, both(young, old, 2))
	step(a, testCredentials(young, testIdentity(1)))
	step(b, testCredentials(young, testIdentity(2)))
	if err := a.SetCredentials(testCredentials(young, testIdentity(2))); err == nil {
		t.Error("a node accepted another node's credentials")
	}
}

func TestRenew(t *testing.T) {
	old, young := testAuthority(), testAuthority()
	c := must(old.Credentials(testKey(), testIdentity(3), time.Now(), young.Certificate()))
	later := time.Now().Add(NodeLife - 24*time.Hour)
	fresh, err := c.Renew(old, later)
	if err != nil {
		t.Fatal(err)
	}
	if fresh.Identity != c.Identity || !fresh.NotAfter.After(c.NotAfter) || len(fresh.Roots) != 2 {
		t.Errorf("renewed %+v until %s with %d roots", fresh.Identity, fresh.NotAfter, len(fresh.Roots))
	}
	if _, err := testCredentials(old, testIdentity(1)).verify([]*x509.Certificate{fresh.cert.Leaf}, x509.ExtKeyUsageClientAuth, later.Add(24*time.Hour)); err != nil {
		t.Error(err)
	}
}
