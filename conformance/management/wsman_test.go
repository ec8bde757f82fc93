//go:build system || long

//nolint:thelper // these functions are the bodies of tests, whose own lines must be reported
package management

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
	"clusd/opnums/client"
)

// winrm is a connection of pywinrm, through testdata/wsman_client.py.
type winrm struct {
	c *nodes.Cluster

	URL, User, Password, Auth, Certificate, Encryption string
	Requests                                           []wsRequest
}

// wsRequest is a request of that script. Op is query, get, put, class, classes, raw or a method.
type wsRequest struct {
	Op, Class, Text string
	Keys            map[string]string
	Values          wsObject
}

type wsObject map[string][]string

func (o wsObject) text(name string) string { return strings.Join(o[name], ",") }

type wsAnswer struct {
	Objects []wsObject
	Fault   string
}

// column returns the values of a property in all objects, sorted.
func (a wsAnswer) column(name string) (values []string) {
	for _, o := range a.Objects {
		values = append(values, o[name]...)
	}
	slices.Sort(values)
	return values
}

func wsQuery(text string) wsRequest { return wsRequest{Op: "query", Text: text} }

// wsCall is a request for the instance with a name, or for the class if name is empty.
func wsCall(op, class, name string, values wsObject) wsRequest {
	r := wsRequest{Op: op, Class: "MSCluster_" + class, Values: values}
	if name != "" {
		r.Keys = map[string]string{"Name": name}
	}
	return r
}

func wsCertificate(n *nodes.Node) string { return filepath.Join(n.StateDir(), "tls.crt") }

// wsLogged waits until a node has logged a text.
func wsLogged(tb testing.TB, n *nodes.Node, text string) {
	tb.Helper()
	nodes.Wait(tb, func() error {
		log, err := os.ReadFile(n.LogFile())
		if err == nil && !strings.Contains(string(log), text) {
			err = fmt.Errorf("%s has not logged %q", n, text)
		}
		return err
	})
}

func (w winrm) send(tb testing.TB, requests ...wsRequest) (answers []wsAnswer) {
	tb.Helper()
	w.User, w.Password, w.Auth = cmp.Or(w.User, nodes.User), cmp.Or(w.Password, nodes.Password), cmp.Or(w.Auth, "ntlm")
	w.Requests = requests
	job, err := json.Marshal(w)
	wsCheck(tb, err)
	testdata, err := filepath.Abs("testdata")
	wsCheck(tb, err)
	result := filepath.Join(tb.TempDir(), "answers")
	_, err = runClient(tb, w.c, string(job), "env", "OPENSSL_CONF="+testdata+"/openssl-md4.cnf", python, testdata+"/wsman_client.py", result)
	wsCheck(tb, err)
	data, err := os.ReadFile(result)
	wsCheck(tb, err)
	wsCheck(tb, json.Unmarshal(data, &answers))
	return answers
}

// must is like send, but a fault or a ReturnValue other than 0 fails the test.
func (w winrm) must(tb testing.TB, requests ...wsRequest) []wsAnswer {
	tb.Helper()
	answers := w.send(tb, requests...)
	for i, a := range answers {
		if code := a.column("ReturnValue"); a.Fault != "" || len(code) > 0 && code[0] != "0" {
			tb.Fatalf("%+v: %+v", requests[i], a)
		}
	}
	return answers
}

func wsCheck(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

func wsEqual(tb testing.TB, what string, got []string, want ...string) {
	tb.Helper()
	if slices.Sort(want); !slices.Equal(got, want) {
		tb.Errorf("%s: got %q, want %q", what, got, want)
	}
}

// names returns the objects of a class, as ClusAPI lists them.
func (w winrm) names(tb testing.TB, class *client.Class) (names []string) {
	tb.Helper()
	w.c.Must(tb, func(cl *client.Client) (err error) { names, err = cl.Names(class); return err })
	slices.Sort(names)
	return names
}

// told returns a property, as ClusAPI reports it.
func (w winrm) told(tb testing.TB, class *client.Class, name, property string) (value string) {
	tb.Helper()
	w.c.Must(tb, func(cl *client.Client) error {
		return cl.With(class, name, func(o *client.Object) error {
			list, err := o.Properties()
			for _, p := range list {
				if p.Name == property {
					value = p.Text()
				}
			}
			return err
		})
	})
	return value
}

// wsOddName is a group whose name has the special characters of XML and WQL.
const wsOddName = `R&D <"ü'>`

func TestWSMan(t *testing.T) {
	need.Programs(t, python, "wsl", "curl")
	c := start(t, nodes.Options{})
	c.Group(t, "Web", nodes.Resource{Name: "Server", Type: "Generic Application", Properties: []string{"CommandLine=/bin/sleep 1000"}})
	c.Group(t, wsOddName)
	w := winrm{c: c, URL: "http://" + c.Nodes[1].Address() + ":5985/wsman"}
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"answers", w.answers},
		{"changes", w.changes},
		{"group sets", w.groupSets},
		{"affinity rules", w.affinityRules},
		{"fault domains", w.faultDomains},
		{"reader", w.reader},
		{"logons", w.logons},
		{"bad requests", w.badRequests},
		{"wsl", w.wsl},
		{"busy port", w.busyPort},
	} {
		t.Run(step.name, step.run)
	}
}

func (w winrm) answers(t *testing.T) {
	got := w.must(t,
		wsQuery("SELECT * FROM MSCluster_Node"), wsQuery("SELECT * FROM MSCluster_ResourceGroup"),
		wsQuery("SELECT Name, State FROM MSCluster_Resource"), wsQuery("SELECT * FROM MSCluster_ResourceType"),
		wsQuery(`SELECT * FROM MSCluster_ResourceGroup WHERE (((Name LIKE 'r&d <"ü\'%')))`),
		wsQuery(`ASSOCIATORS OF {MSCluster_ResourceGroup.Name="Web"} WHERE ResultClass = MSCluster_Resource`),
		wsQuery("SELECT * FROM MSCluster_ClusterToNode"), wsCall("get", "Resource", "server", nil),
		wsCall("class", "GroupSet", "", nil), wsRequest{Op: "classes"})
	for i, class := range []*client.Class{client.Nodes, client.Groups, client.Resources, client.Types} {
		wsEqual(t, class.Noun, got[i].column("Name"), w.names(t, class)...)
	}
	wsEqual(t, "LIKE", got[4].column("Name"), wsOddName)
	wsEqual(t, "associators", got[5].column("Name"), "Server")
	wsEqual(t, "references", got[6].column("Dependent"), w.names(t, client.Nodes)...)
	for _, name := range []string{"Type", "RestartPeriod", "PrivateProperties.CommandLine"} {
		wsEqual(t, name, got[7].column(name), w.told(t, client.Resources, "Server", strings.TrimPrefix(name, "PrivateProperties.")))
	}
	wsEqual(t, "class", got[8].column("GroupNames"), "PROPERTY.ARRAY", "string")
	if !slices.Contains(got[9].column("NAME"), "MSCluster_Cluster") {
		t.Errorf("classes: %q", got[9].column("NAME"))
	}
}

func (w winrm) changes(t *testing.T) {
	const text = " <a>&amp;\" ü😀"
	got := w.must(t, wsCall("put", "ResourceGroup", wsOddName, wsObject{"Description": {text}}),
		wsCall("BringOnline", "ResourceGroup", "Web", wsObject{"TimeOut": {"60"}}))
	wsEqual(t, "Put", got[0].column("Description"), text)
	wsEqual(t, "ClusAPI", []string{w.told(t, client.Groups, wsOddName, "Description")}, text)
	owner := w.c.WaitOnline(t, "Web", nil)
	wsEqual(t, "owner", w.must(t, wsCall("get", "ResourceGroup", "Web", nil))[0].column("OwnerNode"), owner.Name)
}

func (w winrm) groupSets(t *testing.T) {
	got := w.must(t,
		wsCall("CreateSet", "GroupSet", "", wsObject{"Name": {"Back"}}),
		wsCall("CreateSet", "GroupSet", "", wsObject{"Name": {"Front"}, "Group": {"Web"}}),
		wsCall("AddGroupToSet", "GroupSet", "Back", wsObject{"Group": {wsOddName}}),
		wsCall("AddSetProvider", "GroupSet", "Front", wsObject{"Provider": {"Back"}}),
		wsCall("SetSet", "GroupSet", "Back", wsObject{"StartupDelay": {"7"}}),
		wsCall("GetSetFrom", "GroupSet", "", wsObject{"ContainedGroup": {"Web"}}),
		wsQuery("SELECT * FROM MSCluster_GroupSet WHERE ((Name LIKE 'Back'))"))
	wsEqual(t, "created", got[1].column("CreatedSet.GroupNames"), "Web")
	wsEqual(t, "providers", got[5].column("Sets.ProviderNames"), "Back")
	wsEqual(t, "groups", got[6].column("GroupNames"), wsOddName)
	wsEqual(t, "ClusAPI", w.names(t, client.GroupSets), "Back", "Front")
	wsEqual(t, "delay", []string{w.told(t, client.GroupSets, "Back", "StartupDelay")}, "7")
	w.must(t, wsCall("RemoveSetProvider", "GroupSet", "Front", wsObject{"Provider": {"Back"}}),
		wsCall("RemoveGroupFromSet", "GroupSet", "Back", wsObject{"Group": {wsOddName}}),
		wsCall("Remove", "GroupSet", "Back", nil), wsCall("Remove", "GroupSet", "Front", nil))
	wsEqual(t, "ClusAPI", w.names(t, client.GroupSets))
}

func (w winrm) affinityRules(t *testing.T) {
	all := wsQuery("SELECT * FROM MSCluster_AffinityRule")
	got := w.must(t,
		wsCall("CreateAffinityRule", "AffinityRule", "", wsObject{"Name": {"Apart"}, "RuleType": {"4"}}),
		wsCall("AddGroupToAffinityRule", "AffinityRule", "Apart", wsObject{"Groups": {"Web", wsOddName}}), all,
		wsCall("SetAffinityRule", "AffinityRule", "Apart", wsObject{"Enabled": {"0"}}),
		wsCall("RemoveGroupFromAffinityRule", "AffinityRule", "Apart", wsObject{"Groups": {"Web"}}), all,
		wsCall("RemoveAffinityRule", "AffinityRule", "Apart", nil), all)
	wsEqual(t, "created", got[0].column("CreatedAffinityRule.RuleType"), "4")
	wsEqual(t, "groups", got[2].column("Groups"), "Web", wsOddName)
	wsEqual(t, "changed", append(got[5].column("Enabled"), got[5].column("Groups")...), "0", wsOddName)
	wsEqual(t, "removed", got[7].column("Name"))
}

func (w winrm) faultDomains(t *testing.T) {
	node := w.c.Nodes[0].Name
	got := w.must(t,
		wsCall("CreateFaultDomain", "FaultDomain", "", wsObject{"Name": {"Rack 1"}, "FaultDomainType": {"2000"}}),
		wsQuery("SELECT * FROM MSCluster_FaultDomain WHERE ((Name LIKE '"+node+"'))"))
	byID := func(method string, id []string, values wsObject) wsRequest {
		return wsRequest{Op: method, Class: "MSCluster_FaultDomain", Keys: map[string]string{"Id": strings.Join(id, "")}, Values: values}
	}
	rack, leaf := got[0].column("CreatedFaultDomain.Id"), got[1].column("Id")
	got = w.must(t, byID("SetFaultDomain", leaf, wsObject{"FaultDomain": {"Rack 1"}}), byID("GetChildren", rack, nil),
		byID("GetParent", leaf, nil), wsCall("GetFaultDomainXML", "FaultDomain", "", nil))
	wsEqual(t, "children", got[1].column("Children.Name"), node)
	wsEqual(t, "parent", got[2].column("Parent.Name"), "Rack 1")
	moved := strings.ReplaceAll(got[3].Objects[0].text("XML"), "Rack 1", "Rack 2")
	got = w.must(t, wsCall("SetFaultDomainXML", "FaultDomain", "", wsObject{"XML": {moved}}), byID("GetParent", leaf, nil))
	wsEqual(t, "after the XML", got[1].column("Parent.Name"), "Rack 2")
	got = w.must(t, byID("SetFaultDomain", leaf, wsObject{"FaultDomain": {""}}), byID("RemoveFaultDomain", got[1].column("Parent.Id"), nil),
		wsQuery("SELECT * FROM MSCluster_FaultDomain WHERE Name = 'Rack 2'"))
	wsEqual(t, "removed", got[2].column("Name"))
}

func (w winrm) reader(t *testing.T) {
	w.User = reader
	state := []wsRequest{
		wsQuery("SELECT Name, Description, PersistentState FROM MSCluster_ResourceGroup"), wsQuery("SELECT Name FROM MSCluster_GroupSet"),
		wsQuery("SELECT Name FROM MSCluster_AffinityRule"), wsQuery("SELECT Name FROM MSCluster_FaultDomain"),
	}
	before := fmt.Sprint(w.must(t, state...))
	for i, a := range w.send(t,
		wsCall("put", "ResourceGroup", "Web", wsObject{"Description": {"changed"}}),
		wsCall("TakeOffline", "ResourceGroup", "Web", wsObject{"TimeOut": {"1"}}), wsCall("DeleteGroup", "ResourceGroup", wsOddName, nil),
		wsCall("CreateSet", "GroupSet", "", wsObject{"Name": {"Mine"}}),
		wsCall("CreateAffinityRule", "AffinityRule", "", wsObject{"Name": {"Mine"}, "RuleType": {"4"}}),
		wsCall("CreateFaultDomain", "FaultDomain", "", wsObject{"Name": {"Mine"}, "FaultDomainType": {"2000"}}),
	) {
		if !strings.HasPrefix(a.Fault, "wsman:AccessDenied") {
			t.Errorf("change %d: %+v", i, a)
		}
	}
	if after := fmt.Sprint(w.must(t, state...)); after != before {
		t.Errorf("before: %s\nafter: %s", before, after)
	}
}

func (w winrm) logons(t *testing.T) {
	owner := w.c.WaitOnline(t, "Cluster Group", nil)
	plain, secure := "http://"+clusterAddress.Addr().String()+":5985/wsman", "https://"+clusterAddress.Addr().String()+":5986/wsman"
	for want, list := range map[string][]winrm{
		"":         {{URL: plain}, {URL: secure}, {URL: secure, Auth: "basic"}},
		"HTTP 401": {{URL: plain, Auth: "basic"}, {URL: secure, Password: "wrong"}, {URL: secure, Auth: "basic", User: "unknown"}},
		"HTTP 400": {{URL: plain, Encryption: "never"}},
	} {
		for _, each := range list {
			each.c, each.Certificate = w.c, wsCertificate(owner)
			if a := each.send(t, wsCall("get", "Cluster", nodes.ClusterName, nil))[0]; a.Fault != want {
				t.Errorf("%+v: %+v", each, a)
			}
		}
	}
	wsLogged(t, owner, "passwords are accepted only over TLS")
}

func (w winrm) badRequests(t *testing.T) {
	cases := []struct {
		wsRequest

		want string
	}{
		{wsRequest{Op: "raw", Text: `<!DOCTYPE a [<!ENTITY b "bb"><!ENTITY c "&b;&b;">]><a>&c;</a>`}, "wsman:SchemaValidationError"},
		{wsRequest{Op: "raw", Text: strings.Repeat("<a>", 100_000)}, "wsman:SchemaValidationError"},
		{wsQuery("SELECT * FROM MSCluster_Node WHERE " + strings.Repeat("(", 5000)), "n:CannotProcessFilter"},
		{wsCall("get", "Node", `x" OR Name LIKE "%`, nil), "wsa:DestinationUnreachable"},
		{wsCall("get", "Unknown", "x", nil), "wsa:DestinationUnreachable"},
		{wsCall("put", "ResourceGroup", "Web", wsObject{"Priority": {"high"}}), "wsman:InvalidParameter"},
		{wsRequest{Op: "raw", Text: `<s:Envelope xmlns:s="http://www.w3.org/2003/05/soap-envelope"><s:Header><Action>urn:new</Action></s:Header><s:Body/></s:Envelope>`}, "wsa:ActionNotSupported"},
		{wsCall("get", "Cluster", nodes.ClusterName, nil), ""}, // the connection is still usable
	}
	var requests []wsRequest
	for _, c := range cases {
		requests = append(requests, c.wsRequest)
	}
	for i, a := range w.send(t, requests...) {
		if code, _, _ := strings.Cut(a.Fault, ": "); code != cases[i].want {
			t.Errorf("request %d: got %q, want %s", i, a.Fault, cases[i].want)
		}
	}
	if a := w.send(t, wsRequest{Op: "raw", Text: strings.Repeat(" ", 520_000)})[0]; a.Fault != "HTTP 413" {
		t.Errorf("a large request: %+v", a)
	}
	nodes.Wait(t, func() error {
		out, err := w.c.Nodes[1].Clusd("", "windows-report")
		if err == nil && (!strings.Contains(out, "urn:new") || !strings.Contains(out, "Python WinRM client")) {
			err = fmt.Errorf("the report lacks the action or the client:\n%s", out)
		}
		return err
	})
}

// wsl runs Debian's shell client, whose requests others wrote. Its wslput cannot read an instance
// that declares its own XML namespaces, as those of Windows do too.
func (w winrm) wsl(t *testing.T) {
	const uri = "http://schemas.microsoft.com/wbem/wsman/1/wmi/root/mscluster/MSCluster_"
	const selectors = "http://schemas.dmtf.org/wbem/wsman/1/wsman/SelectorFilter"
	const only = "SELECT * FROM MSCluster_ResourceGroup WHERE Name = 'Web'"
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"wslid", "check"}, "<wsmid:ProductVendor>clusd<"},
		{[]string{"wslenum", uri + "Node"}, "<p:Name>" + w.c.Nodes[1].Name + "<"},
		{[]string{"wslenum", uri + "Resource", "-mode", "epr", "-dialect", selectors, "-filter", "OwnerGroup=web"}, `<wsman:Selector Name="Name">Server<`},
		// Each of these two flags of wsl sends the filter that the other one names.
		{[]string{"wslenum", uri + "ResourceGroup", "-references", "Name=Web"}, "<p:Name>Server<"},
		{[]string{"wslenum", uri + "ResourceGroup", "-associators", "Name=Web"}, "<p:MSCluster_ResourceGroupToResource "},
		{[]string{"wslget", uri + "Resource", "Name=Server"}, "<p:OwnerGroup>Web<"},
		{[]string{"wslinvoke", uri + "ResourceGroup", "TakeOffline", "TimeOut=60", "-filter", only}, "TakeOffline_OUTPUT"},
	} {
		env := []string{"WSENDPOINT=" + w.c.Nodes[0].Address() + ":5986", "WSUSER=" + nodes.User, "WSPASS=" + nodes.Password, "WSAUTOMATED=1", "KEEPHISTORY=0"}
		// The exit status is a guess from the text of the response.
		if out, _ := runClient(t, w.c, "", "env", append(env, c.args...)...); !strings.Contains(out, c.want) {
			t.Errorf("%q: want %s in\n%.3000s", c.args, c.want, out)
		}
	}
	w.c.WaitGroup(t, "Web", "Offline")
}

// busyPort checks that a node starts without its port, and opens it when it is free.
func (w winrm) busyPort(t *testing.T) {
	n := w.c.Nodes[1]
	wsCheck(t, n.Stop())
	var other net.Listener
	wsCheck(t, n.Host.Do(func() (err error) { other, err = net.Listen("tcp", n.Address()+":5985"); return err }))
	defer other.Close()
	wsCheck(t, n.Start())
	w.c.WaitActive(t)
	wsLogged(t, n, "windows.wsman_port")
	wsCheck(t, other.Close())
	nodes.Wait(t, func() error {
		_, err := runClient(t, w.c, "", "curl", "-sf", "-H", "WSMANIDENTIFY: unauthenticated", w.URL, "-d",
			`<Envelope xmlns="http://www.w3.org/2003/05/soap-envelope"><Body><Identify xmlns="http://schemas.dmtf.org/wbem/wsman/identity/1/wsmanidentity.xsd"/></Body></Envelope>`)
		return err
	})
}
