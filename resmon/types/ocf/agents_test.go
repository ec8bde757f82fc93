//go:build system || long

package ocf_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/resmon"
	"clusd/resmon/types"
	"clusd/resmon/types/ocf"
	"clusd/resmon/types/typetest"
)

// agentCase is an agent, a shell command that sets it up, and one that makes its monitor fail. $D
// is the case's directory.
type agentCase struct {
	name       string
	setup      string
	properties types.Properties
	spoil      string
}

// agents lists the agents from Debian's resource-agents that are tested. $D is expanded in strings.
var agents = []agentCase{
	{name: "Dummy", properties: types.Properties{"state": "$D/state"}, spoil: "rm $D/state"},
	{name: "dummypy", properties: types.Properties{"state": "$D/state"}, spoil: "rm $D/state"},
	{name: "Delay", properties: types.Properties{"startdelay": uint32(0), "stopdelay": uint32(0), "mondelay": uint32(0)}, spoil: "find /run/ -name '*Delay*' -delete"},
	{name: "anything", properties: types.Properties{"binfile": "/bin/sleep", "cmdline_options": "7654"}, spoil: "pkill -xf '/bin/sleep 7654'"},
	{name: "SendArp", setup: "veth", properties: types.Properties{"ip": "198.51.100.1", "nic": "va", "background": uint32(0)}, spoil: "find /run/ -name '*SendArp*' -delete"},
	{name: "IPaddr2", setup: "veth", properties: types.Properties{"ip": "198.51.100.7", "cidr_netmask": "24", "nic": "va"}, spoil: "ip addr del 198.51.100.7/24 dev va"},
	{name: "IPaddr", setup: "veth", properties: types.Properties{"ip": "198.51.100.8", "cidr_netmask": "24", "nic": "va"}, spoil: "ip addr del 198.51.100.8/24 dev va"},
	{name: "Route", setup: "veth", properties: types.Properties{"destination": "192.0.2.0/24", "device": "va"}, spoil: "ip route del 192.0.2.0/24"},
	{name: "Filesystem", setup: "mkdir $D/m; truncate -s 16M $D/img; mkfs.ext4 -q $D/img", properties: types.Properties{"device": "$D/img", "directory": "$D/m", "fstype": "ext4", "options": "loop"}, spoil: "umount $D/m"},
	{name: "nginx", setup: "printf 'pid $D/nginx.pid; error_log $D/e; events {} http { access_log off; server { listen 127.0.0.1:8081; root $D; } }' >$D/nginx.conf", properties: types.Properties{"configfile": "$D/nginx.conf", "httpd": "/usr/sbin/nginx"}, spoil: "kill -9 $(cat $D/nginx.pid)"},
	{name: "apache", setup: "mkdir -p /run/lock/apache2; printf 'ServerRoot /etc/apache2\nPidFile $D/apache.pid\nErrorLog $D/e\nServerName localhost\nListen 127.0.0.1:8082\nLoadModule mpm_event_module /usr/lib/apache2/modules/mod_mpm_event.so\nLoadModule authz_core_module /usr/lib/apache2/modules/mod_authz_core.so\nLoadModule status_module /usr/lib/apache2/modules/mod_status.so\nUser www-data\nGroup www-data\n<Location /server-status>\nSetHandler server-status\n</Location>\n' >$D/apache.conf", properties: types.Properties{"configfile": "$D/apache.conf", "httpd": "/usr/sbin/apache2", "statusurl": "http://127.0.0.1:8082/server-status"}, spoil: "kill -9 $(cat $D/apache.pid)"},
	{name: "symlink", setup: "echo x >$D/there", properties: types.Properties{"link": "$D/link", "target": "$D/there"}, spoil: "rm $D/link"},
	{name: "azure-lb", properties: types.Properties{"port": "8083"}, spoil: "pkill -9 -xf '/usr/bin/nc -l -k 8083'"},
	{name: "rsyncd", setup: "printf 'pid file=$D/rsyncd.pid\nport=8730\naddress=127.0.0.1\n[x]\npath=$D\n' >$D/rsyncd.conf", properties: types.Properties{"conffile": "$D/rsyncd.conf"}, spoil: "kill -9 $(cat $D/rsyncd.pid)"},
	{name: "dhcpd", setup: "veth; ip addr add 198.51.100.1/24 dev va; ip link set vb up; touch $D/leases; printf 'subnet 198.51.100.0 netmask 255.255.255.0 { range 198.51.100.100 198.51.100.110; }\n' >$D/dhcpd.conf", properties: types.Properties{"config": "$D/dhcpd.conf", "chrooted": uint32(0), "interface": "va", "leases": "/leases", "chrooted_path": "$D", "pid": "$D/dhcpd.pid", "user": "root", "group": "root"}, spoil: "pkill -9 -f $D/[d]hcpd.conf"},
	{name: "rsyslog", setup: "printf 'module(load=\"imuxsock\" SysSock.Name=\"$D/log\")\n*.* $D/messages\n' >$D/rsyslog.conf", properties: types.Properties{"configfile": "$D/rsyslog.conf", "rsyslog_binary": "/usr/sbin/rsyslogd"}, spoil: "pkill -9 -f $D/[r]syslog.conf"},
	{name: "Squid", setup: "chmod 777 $D; printf 'http_port 127.0.0.1:3129\npid_filename $D/squid.pid\ncache_log $D/cache.log\naccess_log none\ncache_effective_user proxy\ncoredump_dir $D\nshutdown_lifetime 1 second\n' >$D/squid.conf", properties: types.Properties{"squid_exe": "/usr/sbin/squid", "squid_conf": "$D/squid.conf", "squid_pidfile": "$D/squid.pid", "squid_port": "3129"}, spoil: "kill -9 $(cat $D/squid.pid)"},
	{name: "proftpd", setup: "printf 'ServerType standalone\\nServerName x\\nPort 2121\\nDefaultAddress 127.0.0.1\\nUser proxy\\nGroup proxy\\nPidFile $D/proftpd.pid\\nScoreboardFile $D/scoreboard\\nSystemLog $D/log\\n' >$D/proftpd.conf", properties: types.Properties{"conffile": "$D/proftpd.conf", "pidfile": "$D/proftpd.pid"}, spoil: "kill -9 $(cat $D/proftpd.pid)"},
	{name: "AoEtarget", setup: "veth; truncate -s 1M $D/img", properties: types.Properties{"device": "$D/img", "nic": "va", "shelf": uint32(1), "slot": uint32(1), "pid": "$D/aoe.pid"}, spoil: "kill -9 $(cat $D/aoe.pid)"},
	{name: "portblock", properties: types.Properties{"protocol": "tcp", "portno": "8090", "action": "block"}, spoil: "iptables -F; rm -f /run/resource-agents/00000000-*"},
	{name: "slapd", setup: "mkdir $D/db; printf 'include /etc/ldap/schema/core.schema\\npidfile $D/slapd.pid\\nmodulepath /usr/lib/ldap\\nmoduleload back_mdb\\ndatabase mdb\\nsuffix \"dc=test\"\\ndirectory $D/db\\n' >$D/slapd.conf; printf 'dn: dc=test\\nobjectClass: dcObject\\nobjectClass: organization\\no: test\\ndc: test\\n' | slapadd -f $D/slapd.conf", properties: types.Properties{"config": "$D/slapd.conf", "pidfile": "$D/slapd.pid", "services": "ldap://127.0.0.1:389"}, spoil: "kill -9 $(cat $D/slapd.pid)"},
	{name: "iface-macvlan", setup: "veth", properties: types.Properties{"device": "va", "name": "mv0"}, spoil: "ip link del mv0"},
	{name: "iface-bridge", setup: "veth", properties: types.Properties{"bridge_name": "br7", "bridge_slaves": "va"}, spoil: "ip link del br7"},
	{name: "named", setup: "mkdir -p /run/named; chmod 777 $D /run/named; printf 'options { directory \"$D\"; pid-file \"$D/named.pid\"; listen-on port 53 { 127.0.0.1; }; listen-on-v6 { none; }; recursion no; };\\nzone \"localhost\" { type master; file \"/etc/bind/db.local\"; };\\n' >$D/named.conf", properties: types.Properties{"named_user": "bind", "named_config": "$D/named.conf", "named_pidfile": "$D/named.pid"}, spoil: "kill -9 $(cat $D/named.pid)"},
	{name: "fio", properties: types.Properties{"args": "--name=x --filename=$D/f --size=1m --rw=randread --time_based --runtime=9999 --rate_iops=1"}, spoil: "pkill -9 -f filename=$D/[f]"},
}

// TestAgents runs start, monitor, stop and a failing monitor for each agent.
func TestAgents(t *testing.T) {
	r, err := registry()
	if err != nil {
		t.Fatal(err)
	}
	n := typetest.Start(t, r)
	if err := os.Chmod(n.Dir, 0o755); err != nil { // for programs that run as another user
		t.Fatal(err)
	}
	for i, c := range agents {
		t.Run(c.name, func(t *testing.T) {
			n.T = t
			dir := filepath.Join(n.Dir, c.name)
			if err := os.Mkdir(dir, 0o755); err != nil {
				t.Fatal(err)
			}
			shell := func(what, text string) {
				t.Helper()
				text = strings.Replace(text, "veth", "ip link add dev va type veth peer name vb && ip link set va up && ip link set vb up", 1)
				out, err := exec.Command("sh", "-c", strings.ReplaceAll(text, "$D", dir)).CombinedOutput()
				if err != nil {
					t.Fatalf("%s: %v: %s", what, err, out)
				}
			}
			shell("set up", c.setup)
			t.Cleanup(func() { _ = exec.Command("ip", "link", "del", "va").Run() }) // most have none
			res := types.Resource{
				ID: fmt.Sprintf("00000000-0000-0000-0000-%012d", i), Name: c.name, Type: "ocf:heartbeat:" + c.name,
				Properties: types.Properties{}, LooksAlive: 100 * time.Millisecond, IsAlive: time.Second,
			}
			for name, v := range c.properties {
				if s, ok := v.(string); ok {
					v = strings.ReplaceAll(s, "$D", dir)
				}
				res.Properties[name] = v
			}
			if err := n.Validate(res.Type, res.Properties); err != nil {
				t.Fatal(err)
			}
			n.Run(resmon.Check, res, resmon.Stopped)
			n.Run(resmon.Online, res, resmon.Onlined)
			n.Run(resmon.Check, res, resmon.Active)
			n.Run(resmon.Offline, res, resmon.Stopped)
			n.Run(resmon.Online, res, resmon.Onlined)
			shell("spoil", c.spoil)
			t.Log(n.Failure(res).Reason)
			n.Run(resmon.Close, res, resmon.Closed)
		})
	}
}

// Every agent in Debian's resource-agents becomes a type with consistent meta-data.
func TestAgentsOfDebian(t *testing.T) {
	cache := t.TempDir()
	kinds, err := ocf.Folder(debian, cache).List(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(debian + "/*/[^.]*")
	if err != nil || len(files) < 130 {
		t.Fatalf("%d agents, %v: is the package resource-agents here?", len(files), err)
	}
	files = slices.DeleteFunc(files, func(file string) bool { return filepath.Base(file) == "drbd.shellfuncs.sh" }) // a library
	if len(kinds) != len(files)+1 {                                                                                 // and OCF Promotion
		t.Errorf("%d types of %d agents", len(kinds), len(files))
	}
	for _, k := range kinds {
		defaults := types.Properties{}
		for _, p := range k.Properties {
			if defaults.Get(p.Name) != nil {
				t.Errorf("%s has the property %s twice", k.Name, p.Name)
			}
			defaults[p.Name] = p.Default
		}
		if err = k.Validate(defaults); err != nil && !strings.Contains(err.Error(), "Pacemaker only") {
			t.Errorf("%s: its own defaults: %v", k.Name, err)
		}
		if k.LooksAlive <= 0 || k.IsAlive < k.LooksAlive || k.DisplayName == "" || k.File == "" {
			t.Errorf("%s: %v, %v, %q, %q", k.Name, k.LooksAlive, k.IsAlive, k.DisplayName, k.File)
		}
	}
	kept, err := os.ReadDir(cache)
	if err != nil || len(kept) < len(kinds)-5 { // some are links to one file
		t.Errorf("the cache holds %d, %v", len(kept), err)
	}
	again, err := ocf.Folder(debian, cache).List(t.Context())
	if err != nil || len(again) != len(kinds) {
		t.Errorf("from the cache: %d of %d, %v", len(again), len(kinds), err)
	}
}

// An agent's type has the information from its meta-data.
func TestInfo(t *testing.T) {
	r, err := registry()
	if err != nil {
		t.Fatal(err)
	}
	k, err := r.Find("OCF:Heartbeat:filesystem")
	if err != nil {
		t.Fatal(err)
	}
	if k.Name != "ocf:heartbeat:Filesystem" || k.LooksAlive != 20*time.Second || k.PendingTimeout != types.DefaultPendingTimeout || k.Contained {
		t.Errorf("%q %v %v %v", k.Name, k.LooksAlive, k.PendingTimeout, k.Contained)
	}
	want := map[string]types.Property{
		"device":          {Format: types.SZ, Default: "", Required: true},
		"fast_stop":       {Format: types.DWORD, Default: uint32(0), Max: 1},
		"force_unmount":   {Format: types.SZ, Default: "true"},
		"OCF_CHECK_LEVEL": {Format: types.DWORD, Default: uint32(0), Max: 255},
	}
	for name, w := range want {
		i := slices.IndexFunc(k.Properties, func(p types.Property) bool { return p.Name == name })
		if w.Name = name; i < 0 || k.Properties[i] != w {
			t.Errorf("%s: %+v", name, k.Properties)
		}
	}
	if _, err := r.Find("ocf:heartbeat:nothing"); err == nil || !strings.Contains(err.Error(), "install the package") {
		t.Error(err)
	}
	for name, part := range map[string]string{"pingd": "Pacemaker only", "ClusterMon": "Pacemaker only"} {
		if err := r.Validate("ocf:heartbeat:"+name, types.Properties{}); err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
