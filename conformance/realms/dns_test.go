//go:build system || long

package realms

import (
	"fmt"
	"strings"
)

// The network between the domain controller and the nodes that register names.
const (
	lan   = "192.0.2."
	lanDC = lan + "1"
)

// createLAN gives the controller's namespace a bridge for other machines.
func (w *world) createLAN() {
	w.t.Helper()
	w.must("link add lan type bridge\naddress add "+lanDC+"/24 dev lan\nlink set lan up\n", "ip", "-batch", "-")
}

// member returns a machine on the LAN that is configured as node n and has the cluster's keytab.
// Its own name server and KDC do not exist, so it depends on DnsServer alone.
func (w *world) member(n int) *world {
	w.t.Helper()
	m := newWorld(w.t, fmt.Sprint("member", n))
	m.addr = fmt.Sprint(lan, 10+n)
	w.must(fmt.Sprintf("link add port%d master lan up type veth peer name eth0 netns %s\n", n, m.ns), "ip", "-batch", "-")
	m.must("address add "+m.addr+"/24 dev eth0\nlink set eth0 up\n", "ip", "-batch", "-")
	m.configure(fmt.Sprint("NODE", n), "")
	return m
}

// resolves waits until the controller answers a query with the given data, or with none.
func (w *world) resolves(name, kind string, want ...string) {
	w.t.Helper()
	w.until(func() error {
		out, _ := w.try("", "host", "-T", "-t", kind, name, lanDC) // fails if the name does not exist
		var got []string
		for line := range strings.Lines(out) {
			for _, verb := range []string{" has address ", " is an alias for ", " domain name pointer "} {
				if _, data, ok := strings.Cut(line, verb); ok {
					got = append(got, strings.TrimSpace(data))
				}
			}
		}
		if !strings.Contains(out, "Using domain server") || fmt.Sprint(got) != fmt.Sprint(want) {
			return fmt.Errorf("%s %s: want %v, got\n%s", name, kind, want, out)
		}
		return nil
	})
}

// secureDNS registers a Network Name of a two-node cluster in zones that accept only updates signed
// with Kerberos.
func (w *world) secureDNS() {
	const name, alias, zone = "shop.corp.example", "www.corp.example", "corp.example"
	dnsTool := func(verb string, args ...string) {
		w.samba(append([]string{"dns", verb, kdcAddr, "-U", domainAdmin + "%" + adminPass}, args...)...)
	}
	dnsTool("zonecreate", "2.0.192.in-addr.arpa")
	dnsTool("add", zone, "taken", "A", lan+"99")
	clusd, first, second := w.program("clusd"), w.member(1), w.member(2)
	first.must("", clusd, "form", "--config", first.config, "--name", "CLUS1")
	first.runNode(clusd)
	first.must(password+"\n", clusd, "user", "add", "--config", first.config, localUser)
	token := strings.TrimSpace(first.must("", clusd, "token", "create", "--config", first.config))
	second.must("", clusd, "join", first.addr, "--token", token, "--config", second.config)
	second.runNode(clusd)
	clusctl := []string{"env", "CLUSCTL_PASSWORD=" + password, w.program("clusctl"), "--host", first.addr, "--user", localUser}
	do := func(args ...string) string {
		w.t.Helper()
		return w.must("", append(clusctl, args...)...)
	}
	shows := func(status string, texts ...string) {
		w.t.Helper()
		w.until(func() error {
			out := strings.Join(strings.Fields(do("resource", "show", "Shop")), " ")
			for _, text := range append(texts, "StatusDNS "+status+" ") {
				if !strings.Contains(out, text) {
					return fmt.Errorf("no %q in\n%s", text, out)
				}
			}
			return nil
		})
	}
	keyFile := func(file string, keys []byte) string {
		w.write(file, string(keys), 0o600)
		return "DnsKeyFile=" + w.path(file)
	}
	own := w.exportKeys("OTHER1$")
	good := keyFile("member.keytab", append(own, w.exportKeys("CLUS1$")[2:]...))

	// Samba 4.22 answers REFUSED where 4.17 answers BADKEY or SERVFAIL.
	unknownKey, denied, exists := "9005", "9005", "the name exists, and "
	if strings.HasPrefix(w.must("", "samba", "--version"), "Version 4.17.") {
		unknownKey, denied, exists = "9017", "9002", exists+"probably "
	}

	do("group", "create", "Web")
	do("resource", "create", "IP", "--group", "Web", "--type", "IP Address", "Address="+lan+"80")
	do("resource", "create", "Shop", "--group", "Web", "--type", "Network Name", "Name=SHOP", "Aliases=www", "PublishPTRRecords=1", "DnsServer="+lanDC, "DnsZone="+zone)
	do("dep", "set", "Shop", "[IP]")
	do("group", "move", "Web", "NODE1", "--wait", "--yes")
	do("group", "online", "Web", "--wait")
	shows("9005", "accepts no unsigned update", "set DnsKeyFile")
	do("resource", "set", "Shop", keyFile("shared.key", []byte(`key k { algorithm hmac-sha256; secret "c2VjcmV0"; };`)))
	shows(unknownKey, "name a keytab in DnsKeyFile")
	do("resource", "set", "Shop", keyFile("stale.keytab", w.staleKeys()))
	shows("1326", "as CLUS1$@"+realmName, "export the keytab again")
	w.resolves(name, "A")

	do("resource", "set", "Shop", good)
	shows("0")
	w.resolves(name, "A", lan+"80")
	w.resolves(alias, "CNAME", name+".")
	w.resolves(lan+"80", "PTR", name+".")

	// The other node replaces the records that the first one has created.
	do("group", "offline", "Web", "--wait", "--yes")
	do("resource", "set", "IP", "Address="+lan+"81")
	do("group", "move", "Web", "NODE2", "--wait", "--yes")
	do("group", "online", "Web", "--wait")
	w.resolves(name, "A", lan+"81")
	w.resolves(lan+"81", "PTR", name+".")
	w.resolves(lan+"80", "PTR")
	shows("0")
	if out := second.must("", "ip", "address", "show", "eth0"); !strings.Contains(out, lan+"81/") {
		w.t.Errorf("the group is not on NODE2:\n%s", out)
	}

	do("resource", "set", "Shop", "Aliases=taken")
	shows(denied, "registered in DNS as "+name+"., but", "alias taken."+zone, exists+"CLUS1$@"+realmName+" may not change it")
	w.resolves(alias, "CNAME")
	w.resolves("taken."+zone, "A", lan+"99")

	do("resource", "set", "Shop", "Aliases=", keyFile("other.keytab", own))
	shows(denied, "not registered in DNS", exists+"OTHER1$@"+realmName+" may not change it")
	w.resolves(name, "A", lan+"81")
}
