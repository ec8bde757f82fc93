//go:build system || long

package clients

import (
	"fmt"
	"testing"
)

// impacket runs a script of testdata with Debian's Python.
func impacket(t *testing.T, script string) string {
	t.Helper()
	out, err := output(t, "/usr/bin/python3", "testdata/"+script, demo.address, demo.epm, demo.rpc, user, password)
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return out
}

func TestImpacketLookup(t *testing.T) {
	out := impacket(t, "lookup.py")
	clusapi := fmt.Sprintf("ncacn_ip_tcp:%s[%s]", demo.address, demo.rpc)
	wantLines(t, out, "B97DB8B2-4C63-11CF-BFF6-08002BE23F2F v3.0", " -> "+clusapi, "map "+clusapi)
}

func TestImpacketLevels(t *testing.T) {
	out := impacket(t, "levels.py")
	clusapi := fmt.Sprintf("ncacn_ip_tcp:%s[%s]", demo.address, demo.rpc)
	name := fmt.Sprintf("cluster %s node %s status 0", clusterName, nodeName)
	wantLines(t, out,
		"epm connect: "+clusapi, "epm integrity: "+clusapi, "epm privacy: "+clusapi,
		"clusapi connect: rpc_s_access_denied",
		"clusapi integrity: rpc_s_access_denied",
		"clusapi privacy: "+name)
}

func TestImpacketAlterContext(t *testing.T) {
	out := impacket(t, "alter.py")
	name := fmt.Sprintf("cluster %s node %s status 0\n", clusterName, nodeName)
	if want := name + "listening 0\n" + name + "listening 0\n"; out != want {
		t.Errorf("got\n%swant\n%s", out, want)
	}
}
