package tlscert

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/tls"
	"testing"
	"time"
)

// Nodes add their names to a shared certificate, and it keeps its key.
func TestExtend(t *testing.T) {
	now := time.Now()
	extend := func(old []byte, at time.Time, names ...string) ([]byte, *tls.Certificate) {
		data, err := Extend(old, names, at)
		if err != nil {
			t.Fatal(err)
		}
		cert, err := ParseShared(data)
		if err != nil {
			t.Fatal(err)
		}
		return data, cert
	}
	one, first := extend([]byte("damaged"), now, "C1", "N1", "192.0.2.1")
	two, second := extend(one, now, "C1", "N2", "2001:db8::2")
	if Covers(first, []string{"N2"}, now) || !Covers(second, []string{"c1", "N1", "N2", "192.0.2.1", "2001:db8::2"}, now) {
		t.Errorf("names %v, then %v and %v", first.Leaf.DNSNames, second.Leaf.DNSNames, second.Leaf.IPAddresses)
	}
	if same, _ := extend(two, now.Add(-clockMargin/2), "C1", "N1"); !bytes.Equal(same, two) {
		t.Error("a node whose clock is a little behind has replaced the certificate")
	}
	late := now.Add(lifetime - renewBefore)
	_, renewed := extend(two, late, "C1")
	if Covers(second, nil, late) || !Covers(renewed, []string{"N2"}, late) || !first.PrivateKey.(*ecdsa.PrivateKey).Equal(renewed.PrivateKey) {
		t.Error("the certificate was not renewed with its names and key")
	}
	postdated, _ := extend(two, now.AddDate(3, 0, 0), "C1")
	if _, healed := extend(postdated, now, "C1"); healed.Leaf.NotBefore.After(now) {
		t.Errorf("a certificate that is valid from %v was kept", healed.Leaf.NotBefore)
	}
	if _, wider := extend(two, Issued(second), "C1", "N3"); !wider.Leaf.NotAfter.Equal(second.Leaf.NotAfter) {
		t.Errorf("the expiry has moved from %v to %v", second.Leaf.NotAfter, wider.Leaf.NotAfter)
	}
}
