//go:build system || long

package fileserver

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/internal/testkit/tooltest"
	"clusd/resmon"
	"clusd/resmon/types"
)

// An smbd that cannot read its configuration, as under AppArmor, gives a reason.
func TestServerWithoutConfiguration(t *testing.T) {
	n := tooltest.Start(t, Kinds(nil)...)
	tooltest.Shell(t, "ip addr add 192.0.2.91/32 dev lo")
	defer tooltest.Shell(t, "ip addr del 192.0.2.91/32 dev lo")
	server := tooltest.Resource(1, "File Server", types.Properties{"Name": "FILES", "PasswordDatabase": filepath.Join(n.Dir, "passdb.tdb")})
	server.Providers = []types.Provider{{ID: "1", Type: "IP Address", Properties: types.Properties{"Address": "192.0.2.91"}}}
	// net runs just before smbd.
	remover := filepath.Join(n.Dir, "net")
	if err := os.WriteFile(remover, []byte("#!/bin/sh\nrm "+configOf(server.ID)+"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	tooltest.Replace(t, "/usr/bin/net", remover)
	if e := n.Run(resmon.Online, server, resmon.OnlineFailed); !strings.Contains(e.Reason, "Failed to load config file") {
		t.Errorf("%+v", e)
	}
}
