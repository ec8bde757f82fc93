package claims

import (
	"slices"
	"strings"
	"testing"
)

// parse reads "TYPE; NAME=VALUE; ...". A comma in a list stands for a line break.
func parse(text string) Resource {
	parts := strings.Split(text, "; ")
	r := Resource{Type: strings.Replace(parts[0], "hb:", heartbeatPrefix, 1), Properties: map[string]string{}}
	for _, part := range parts[1:] {
		switch name, value, _ := strings.Cut(part, "="); name {
		case "UNIQUE":
			r.Unique = append(r.Unique, strings.Split(value, ","))
		case "SERVER":
			r.Server = value
		case "Clients", "Devices":
			r.Properties[strings.ToLower(name)] = strings.ReplaceAll(value, ",", "\n")
		default:
			r.Properties[strings.ToLower(name)] = value
		}
	}
	return r
}

func conflicts(a, b *Holder, where Where) bool {
	var t Table
	t.Put(a)
	return slices.ContainsFunc(b.Claims, func(c Claim) bool {
		return slices.ContainsFunc(slices.Collect(t.Stakes(c.Key)), func(s Stake) bool { return Conflict(Stake{b, c}, s, where) })
	})
}

func TestSameThing(t *testing.T) {
	for want, pairs := range map[bool][][2]string{
		true: {
			{"IP Address; Address=192.0.2.80", "ip address; address=192.0.2.80"},
			{"IP Address; Address=192.0.2.80", "hb:IPaddr2; ip=192.0.2.80; nic=eth1"},
			{"IP Address; EnableDhcp=1; DhcpAddress=192.0.2.80", "hb:IPaddr; ip=192.0.2.80/24"},
			{"IPv6 Address; Address=2001:db8::a", "hb:IPv6addr; ipv6addr=2001:0DB8:0:0::A"},
			{"Network Name; Name=WEB", "Distributed Network Name; DnsName=web; DnsZone=a.test"},
			{"Network Name; Name=A; Aliases=x, WWW; DnsZone=A.test.", "Network Name; Name=www; DnsZone=a.test"},
			{"Physical Disk; Device=UUID=6AB3; MountPoint=/a", "hb:Filesystem; device=-U 6ab3; directory=/b"},
			{"Physical Disk; Device=/dev/vg/x; MountPoint=/a", "hb:Filesystem; device=/dev//mapper/vg-x; directory=/b"},
			{"Physical Disk; Device=LABEL=a; MountPoint=/srv/a/", "hb:Filesystem; device=nas:/a; directory=/srv/a"},
			{"Storage Pool; Devices=/a,/b; MountPoint=/p", "Physical Disk; Device=/b; MountPoint=/q"},
			{"Storage Pool; VolumeGroup=vg0", "hb:LVM; volgrpname=vg0"},
			{"Storage Pool; VolumeGroup=vg0", "hb:LVM-activate; vgname=vg0; lvname=a"},
			{"hb:LVM-activate; vgname=vg0; lvname=a", "hb:LVM-activate; vgname=vg0; lvname=a"},
			{"Generic Service; ServiceName=x", "Generic Service; ServiceName=x.service"},
			{"Generic Service; ServiceName=x.socket", "Generic Service; ServiceName=x"},
			{"Generic Service; ServiceName=x.path", "Generic Service; ServiceName=x.timer"},
			{"Generic Service; ServiceName=redis; Units=redis-server.service", "Generic Service; ServiceName=redis-server"},
			{"Generic Service; ServiceName=nginx", "hb:nginx"},
			{"hb:pgsql; pgdata=/srv/pg/", "hb:pgsql; pgdata=/srv/pg"},
			{"Container; Name=x", "hb:podman; name=x"},
			{"Virtual Machine; Domain=x", "Virtual Machine; Domain=x; URI=qemu:///system"},
			{"Virtual Machine; Domain=x; ConfigFile=/x.xml", "hb:VirtualDomain; config=/x.xml"},
			{"NFS Share; Path=/srv/", "hb:exportfs; directory=/srv; clientspec=a *"},
			{"NFS Share; Path=/srv; Clients=a,2001:DB8::1", "NFS Share; Path=/srv; Clients=[2001:db8:0::1]"},
			{"File Share; ShareName=Data; SERVER=1", "File Share; ShareName=data; SERVER=1"},
			{"ocf:x:y; UNIQUE=a,b; a=1; c=1", "ocf:x:y; UNIQUE=a,b; a=1; c=2"},
			{"ocf:x:y; UNIQUE=a; UNIQUE=b; a=1; b=1", "ocf:x:y; UNIQUE=a; UNIQUE=b; a=2; b=1"},
		},
		false: {
			{"IP Address", "IP Address"},
			{"IP Address; Address=192.0.2.80; EnableDhcp=1", "IP Address; Address=192.0.2.80"},
			{"IP Address; Address=192.0.2.80", "hb:IPaddr2; ip=192.0.2.80; nic=lo"},
			{"IP Address; Address=192.0.2.80", "hb:SendArp; ip=192.0.2.80"},
			{"hb:IPaddr2; ip=fe80::1; nic=eth0", "hb:IPaddr2; ip=fe80::1; nic=eth1"},
			{"Network Name; DnsName=www; DnsZone=a.test", "Network Name; DnsName=www; DnsZone=b.test"},
			{"Physical Disk; Device=LABEL=a; MountPoint=/srv", "Physical Disk; Device=LABEL=A; MountPoint=/srv/b"},
			{"hb:Filesystem; device=nas:/a; directory=/a", "hb:Filesystem; device=nas:/a; directory=/b"},
			{"hb:Filesystem; device=//nas/a; directory=/a", "hb:Filesystem; device=//nas/a; directory=/b"},
			{"hb:Filesystem; device=/x; directory=/a; options=bind", "hb:Filesystem; device=/x; directory=/b; options=bind"},
			{"hb:Filesystem; device=/dev/x; directory=/a; fstype=gfs2", "Physical Disk; Device=/dev/x; MountPoint=/b; FileSystem=gfs2"},
			{"hb:LVM-activate; vgname=vg0; lvname=a", "hb:LVM-activate; vgname=vg0; lvname=b"},
			{"Generic Service; ServiceName=x.target", "Generic Service; ServiceName=x"},
			{"Generic Service; Units=x.service", "Generic Service; ServiceName=x"},
			{"Generic Service; ServiceName=pg@a", "Generic Service; ServiceName=pg@b"},
			{"Generic Service; ServiceName=nginx", "hb:nginx; configfile=/srv/nginx.conf"},
			{"Generic Script; ScriptFilepath=/x", "Generic Script; ScriptFilepath=/x"},
			{"Container; Name=x", "hb:docker; name=x"},
			{"NFS Share; Path=/srv; Clients=a", "NFS Share; Path=/srv; Clients=b"},
			{"File Share; ShareName=data; SERVER=1", "File Share; ShareName=data; SERVER=2"},
			{"hb:iscsi; UNIQUE=target; target=t; portal=a", "hb:iscsi; UNIQUE=target; target=t; portal=b"},
			{"hb:Route; UNIQUE=destination; destination=default; table=1", "hb:Route; UNIQUE=destination; destination=default; table=2"},
			{"hb:Dummy; UNIQUE=state", "hb:Dummy; UNIQUE=state"},
			{"ocf:x:y; UNIQUE=a,b; a=1; b=1", "ocf:x:y; UNIQUE=a,b; a=1; b=2"},
			{"ocf:x:y; UNIQUE=a; a=1", "ocf:x:z; UNIQUE=a; a=1"},
		},
	} {
		for _, pair := range pairs {
			a, b := &Holder{ID: "a", Claims: Of(parse(pair[0]))}, &Holder{ID: "b", Claims: Of(parse(pair[1]))}
			if conflicts(a, b, Anywhere) != want || conflicts(b, a, Anywhere) != want {
				t.Errorf("%q and %q: want a conflict: %t\n%+v\n%+v", pair[0], pair[1], want, a.Claims, b.Claims)
			}
		}
	}
}

func TestConflictDependsOnPlace(t *testing.T) {
	const ip, unit, mounted = "IP Address; Address=192.0.2.80", "Generic Service; ServiceName=x", "Storage Pool; Devices=/x"
	on := func(nodes ...string) Holder { return Holder{Owners: nodes} }
	for _, c := range []struct {
		resource string
		a, b     Holder
		want     [3]bool // by Where
	}{
		{ip, on("1"), on("2"), [3]bool{true, true, true}},
		{ip, Holder{Group: "g"}, Holder{Group: "g"}, [3]bool{true, true, true}},
		{ip, Holder{Clone: "c"}, Holder{Clone: "C"}, [3]bool{}},
		{ip, Holder{Clone: "c"}, Holder{Clone: "d"}, [3]bool{true, true, true}},
		{unit, on(), on("2"), [3]bool{true, true, false}},
		{unit, on("1", "3"), on("2"), [3]bool{false, true, false}},
		{mounted, on(), on("1", "2"), [3]bool{true, true, true}},
		{mounted, on("1"), on("1"), [3]bool{true, true, true}},
		{mounted, on(), on("1"), [3]bool{false, true, false}},
		{mounted, Holder{Group: "g"}, Holder{Group: "g"}, [3]bool{}},
	} {
		c.a.ID, c.b.ID, c.a.Claims, c.b.Claims = "a", "b", Of(parse(c.resource)), Of(parse(c.resource))
		for where, want := range c.want {
			if conflicts(&c.a, &c.b, Where(where)) != want {
				t.Errorf("%+v and %+v at %d: want %t", c.a, c.b, where, want)
			}
		}
	}
}

// Properties that Reads leaves out change no claim.
func FuzzOf(f *testing.F) {
	for kind, r := range builtIn {
		f.Add(kind + "; other=1; " + strings.ReplaceAll(r.reads, " ", "=/a; ") + "=192.0.2.1")
	}
	f.Add("hb:Filesystem; device=--label=x; directory=/")
	f.Fuzz(func(t *testing.T, text string) {
		r := parse(text)
		all := Of(r)
		for name := range r.Properties {
			if !Reads(r.Type, name) {
				delete(r.Properties, name)
			}
		}
		if read := Of(r); !slices.Equal(read, all) {
			t.Errorf("%+v, but %+v from all properties", read, all)
		}
	})
}
