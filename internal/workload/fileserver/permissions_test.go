//go:build system || long

package fileserver

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/internal/testkit/need"
	"clusd/internal/testkit/tooltest"
	"clusd/resmon"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// published waits for permissions that an administrator has set, and stores them in the resource,
// as the cluster would.
func published(n *typetest.Node, r *types.Resource) {
	n.T.Helper()
	e := n.Wait("the permissions", func(e resmon.Event) bool { return e.Kind == resmon.Published && e.Resource == r.ID })
	properties := types.Properties{permissions: e.Published[permissions]}
	for name, v := range r.Properties {
		if name != permissions {
			properties[name] = v
		}
	}
	r.Properties = properties
	n.Run(resmon.Configure, *r, resmon.Configured)
}

// Permissions that were set from Windows still apply when the server and the share come online on a
// node without that state.
func TestPermissions(t *testing.T) {
	need.Programs(t, "tdbtool")
	n := tooltest.Start(t, Kinds(nil)...)
	dir := filepath.Join(n.Dir, "data")
	tooltest.Shell(t, "chmod 755 %s; mkdir %s; echo served >%s/file; ip addr add 192.0.2.90/32 dev lo", n.Dir, dir, dir)
	defer tooltest.Shell(t, "ip addr del 192.0.2.90/32 dev lo")
	server := tooltest.Resource(1, "File Server", types.Properties{"Name": "FILES", "PasswordDatabase": filepath.Join(n.Dir, "passdb.tdb")})
	server.Providers = []types.Provider{{ID: "1", Type: "IP Address", Properties: types.Properties{"Address": "192.0.2.90"}}}
	share := tooltest.Resource(2, "File Share", types.Properties{"ShareName": "Data", "Path": dir})
	share.Providers = []types.Provider{{ID: server.ID, Name: server.Name, Type: server.Type}}
	gets := func(user string) bool {
		out, err := exec.Command("smbclient", "-U", user+"%pw", "//192.0.2.90/data", "-c", "get file -").CombinedOutput()
		if err != nil && !strings.Contains(string(out), "ACCESS_DENIED") {
			t.Errorf("%s: %v: %s", user, err, out)
		}
		return err == nil
	}
	allow := func(user string) { // as the tools of Windows do: NetrShareSetInfo, level 1501
		t.Helper()
		tooltest.Shell(t, `sid=$(pdbedit -s %s -Lv %s | sed -n 's/^User SID: *//p')
/usr/bin/python3 - $sid <<.
import sys
from samba import credentials, param
from samba.dcerpc import security, srvsvc
lp = param.LoadParm()
lp.load_default()
c = credentials.Credentials()
c.guess(lp)
c.set_username("root")
c.set_password("pw")
info = security.sec_desc_buf()
info.sd = security.descriptor.from_sddl("D:(A;;0x001f01ff;;;%%s)" %% sys.argv[1], security.dom_sid("S-1-5-21-0-0-0"))
srvsvc.srvsvc("ncacn_np:192.0.2.90", lp, c).NetShareSetInfo("192.0.2.90", "data", 1501, info, 0)
.`, configOf(server.ID), user)
	}
	n.Run(resmon.Online, server, resmon.Onlined)
	tooltest.Shell(t, `for u in root games news; do printf 'pw\npw\n' | smbpasswd -c %s -s -a $u; done`, configOf(server.ID))
	share.LooksAlive, share.IsAlive = 50*time.Millisecond, time.Hour
	n.Run(resmon.Online, share, resmon.Onlined)
	allow("news")
	published(n, &share) // while it is online
	n.Run(resmon.Offline, share, resmon.Stopped)
	n.Run(resmon.Offline, server, resmon.Stopped)
	n.Run(resmon.Online, server, resmon.Onlined)
	n.Run(resmon.Online, share, resmon.Onlined)
	if news, games := gets("news"), gets("games"); !news || games {
		t.Errorf("the user who may gets in: %v, the other one: %v", news, games)
	}
	n.Run(resmon.Offline, share, resmon.Stopped)
	// The permissions belong to the resource, not to the share name.
	next := tooltest.Resource(3, "File Share", types.Properties{"ShareName": "data", "Path": dir})
	next.Providers = share.Providers
	n.Run(resmon.Online, next, resmon.Onlined)
	if !gets("games") {
		t.Error("the permissions of a share that is gone count for another one")
	}
}

// A share of the node's own Samba keeps its permissions too, and leaves another share of the same
// name alone.
func TestOwnSamba(t *testing.T) {
	tooltest.Shell(t, `mount -t tmpfs samba /etc/samba; mkdir /etc/samba/state
printf '[global]\nregistry shares = yes\nstate directory = /etc/samba/state\nlock directory = /etc/samba/state\nprivate dir = /etc/samba/state\n' >/etc/samba/smb.conf`)
	n := tooltest.Start(t, Kinds(nil)...)
	share := tooltest.Resource(1, "File Share", types.Properties{"ShareName": "data", "Path": n.Dir, "Options": []string{"valid users = root"}})
	tooltest.Shell(t, "sed -i.yes '/registry shares/d' /etc/samba/smb.conf")
	if e := n.Run(resmon.Online, share, resmon.OnlineFailed); !strings.Contains(e.Reason, "set registry shares") || !e.Proved {
		t.Errorf("a Samba that does not serve it: %+v", e)
	}
	tooltest.Shell(t, "mv /etc/samba/smb.conf.yes /etc/samba/smb.conf")
	tooltest.Shell(t, `cp /usr/bin/net %[1]s; printf '#!/bin/sh\necho "$*" >>%[1]s/log\nexec %[1]s/net "$@"\n' >%[1]s/script; chmod 755 %[1]s/script`, n.Dir)
	tooltest.Replace(t, "/usr/bin/net", n.Dir+"/script")
	n.Run(resmon.Online, share, resmon.Onlined)
	// No client can connect before that.
	if got := tooltest.Shell(t, "grep -e addshare -e setparm %s/log | tail -n 1", n.Dir); !strings.Contains(got, "setparm data path") {
		t.Errorf("the last option of the share was set by %q", got)
	}
	tooltest.Shell(t, "sharesec data --setsddl='D:(A;;0x001f01ff;;;BA)'")
	n.Run(resmon.Offline, share, resmon.Stopped)
	published(n, &share)
	n.Run(resmon.Online, share, resmon.Onlined)
	if got := tooltest.Shell(t, "sharesec data --viewsddl"); got != "D:(A;;0x001f01ff;;;BA)" && got != "D:(A;;FA;;;BA)" { // Samba 4.22 names the mask
		t.Errorf("permissions %s", got)
	}
	other := tooltest.Resource(2, "File Share", types.Properties{"ShareName": "DATA", "Path": os.TempDir()})
	if e := n.Run(resmon.Online, other, resmon.OnlineFailed); !strings.Contains(e.Reason, "already has a share DATA") || !e.Proved {
		t.Errorf("%+v", e)
	}
	if got := tooltest.Shell(t, "net conf getparm data path"); got != n.Dir {
		t.Errorf("the first share has the path %s", got)
	}
	n.Run(resmon.Check, share, resmon.Active)
}
