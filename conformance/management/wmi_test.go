//go:build system || long

package management

import (
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
	"clusd/opnums/client"
)

//go:embed testdata/wmi.py
var wmiScript string

// wmiquery is impacket's own query tool.
const wmiquery = "/usr/share/doc/python3-impacket/examples/wmiquery.py"

// wmiGroup is the group that TestWMI creates. Its one resource is wmiResource.
const wmiGroup, wmiResource = "Shop", "Shop server"

// TestWMI tests WMI over DCOM with impacket and go-msrpc on one cluster.
func TestWMI(t *testing.T) {
	c := start(t, nodes.Options{})
	c.Group(t, wmiGroup, nodes.Resource{
		Name: wmiResource, Type: "Generic Application",
		Properties: []string{"CommandLine=/bin/sleep 1000", "CurrentDirectory=/"},
	})
	c.WaitActive(t)
	n := c.Nodes[1]
	t.Run("same as ClusAPI", func(t *testing.T) { testWMIQueries(t, c) })
	t.Run("wmiquery", func(t *testing.T) { testWMIQueryTool(t, c) })
	t.Run("impacket reader", func(t *testing.T) {
		testImpacketWMI(t, c, reader, 1, "put: 0x80041003\ncreate set: 0x80041003\nremove set: []", "")
	})
	t.Run("impacket", func(t *testing.T) {
		// impacket adds a presentation context at each change of interface. A connection holds 64.
		testImpacketWMI(t, c, nodes.User, 65, "put: 0\ncreate set: (0, 'Front', ['Shop'])\nremove set: [0]", "set by "+nodes.User)
	})
	t.Run("events", func(t *testing.T) { testWMIEvents(t, c) })
	t.Run("smart events", func(t *testing.T) { testSmartEvents(t, c, dialWMI(t, n, reader)) })
	t.Run("refusals", func(t *testing.T) {
		nodes.Wait(t, func() error {
			report, err := n.Clusd("", "windows-report")
			for _, want := range []string{"IWbemServices.DeleteInstance", "__InstanceModificationEvent", "root/virtualization/v2"} {
				if err == nil && !strings.Contains(report, want) {
					err = fmt.Errorf("the report lacks %s:\n%s", want, report)
				}
			}
			return err
		})
	})
	t.Run("smart enumeration", func(t *testing.T) { testSmartEnumeration(t, c, dialWMI(t, n, reader)) })
	t.Run("methods", func(t *testing.T) { testWMIMethods(t, c, dialWMI(t, n, nodes.User), dialWMI(t, n, reader)) })
	t.Run("call results", func(t *testing.T) { testWMICallResults(t, c, dialWMI(t, n, nodes.User)) })
	t.Run("quota", func(t *testing.T) { testWMIQuota(t, dialWMI(t, n, reader), dialWMI(t, n, nodes.User)) })
}

// testImpacketWMI runs the script. changes is its output for the calls that change the cluster.
func testImpacketWMI(t *testing.T, c *nodes.Cluster, user string, rounds int, changes, description string) {
	t.Helper()
	need.Programs(t, python)
	got, err := runClient(t, c, wmiScript, python, "-", c.Nodes[1].Address(), user, nodes.Password, wmiGroup, "Front", fmt.Sprint(rounds))
	if err != nil {
		t.Fatal(err)
	}
	want := fmt.Sprintf(`client: 0
locale version: 1
challenge: 0x8004100c
unknown namespace: 0x8004100e
class: ('MSCluster_LogicalElement', 'True', 'string', 0)
unknown class: 0x80041002
subclasses: True
instance: NODE2
unknown instance: 0x80041002
skip, clone, reset: (1, 1, 2)
reset forward only: 0x80041016
invalid query: 0x80041017
invalid flags: 0x80041008
events: 0x80041017
delete: 0x8004100c
queries: %d
%s
without privacy: rpc_s_access_denied
`, rounds, changes)
	if got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
	checkWMIDescription(t, c, description)
}

// checkWMIDescription reads the description of wmiGroup with ClusAPI.
func checkWMIDescription(t *testing.T, c *nodes.Cluster, want string) {
	t.Helper()
	var got string
	c.Must(t, func(cl *client.Client) error {
		return cl.With(client.Groups, wmiGroup, func(o *client.Object) (err error) {
			got, err = clusapiProperty(o, "Description")
			return err
		})
	})
	if got != want {
		t.Errorf("ClusAPI shows the description %q, want %q", got, want)
	}
}

func clusapiProperty(o *client.Object, name string) (string, error) {
	list, err := o.Properties()
	if i := slices.IndexFunc(list, func(p client.Property) bool { return p.Name == name }); i >= 0 {
		return list[i].Text(), err
	}
	return "", errors.Join(err, fmt.Errorf("ClusAPI shows no property %s", name))
}

// wmiCase is a query, the columns to compare, and ClusAPI's rows with the columns joined by commas.
type wmiCase struct {
	query, columns string
	want           []string
}

// clusapiRows returns a row for each object of a class: its name, its state, and some properties.
func clusapiRows(t *testing.T, c *nodes.Cluster, class *client.Class, properties ...string) (rows []string) {
	t.Helper()
	c.Must(t, func(cl *client.Client) error {
		names, err := cl.Names(class)
		rows = nil
		for _, name := range names {
			err = errors.Join(err, cl.With(class, name, func(o *client.Object) error {
				_, state, failed := o.State()
				row := []string{name, fmt.Sprint(state)}
				for _, property := range properties {
					value, missing := clusapiProperty(o, property)
					row, failed = append(row, value), errors.Join(failed, missing)
				}
				rows = append(rows, strings.Join(row, ","))
				return failed
			}))
		}
		return err
	})
	return rows
}

// wmiCases returns queries in the forms that dbatools, Telegraf and microsoft/wmi send.
func wmiCases(t *testing.T, c *nodes.Cluster) []wmiCase {
	t.Helper()
	var resources, members, types []string
	var dynamicQuorum string
	c.Must(t, func(cl *client.Client) error {
		list, err := cl.Resources()
		resources, members = nil, nil
		for _, r := range list {
			resources = append(resources, fmt.Sprintf("%s,%s,%s,%s,%s,%d", r.Name, r.ID, r.Type, r.Group, r.Node, r.State))
			if r.Group == "Cluster Group" {
				members = append(members, r.Name)
			}
		}
		if err == nil {
			types, err = cl.Names(client.Types)
		}
		if err == nil {
			dynamicQuorum, err = clusapiProperty(cl.Cluster(), "DynamicQuorumEnabled")
		}
		return err
	})
	groups := clusapiRows(t, c, client.Groups, "GroupType", "Priority")
	shop := slices.DeleteFunc(slices.Clone(groups), func(row string) bool { return !strings.HasPrefix(row, wmiGroup+",") })
	return []wmiCase{
		// dbatools
		{"SELECT * FROM MSCluster_Cluster", "Name", []string{nodes.ClusterName}},
		{"SELECT * FROM MSCluster_Node", "Name State NodeWeight", clusapiRows(t, c, client.Nodes, "NodeWeight")},
		{"SELECT * FROM MSCluster_ResourceGroup", "Name State GroupType Priority", groups},
		{"SELECT * FROM MSCluster_Resource", "Name Id Type OwnerGroup OwnerNode State", resources},
		{"SELECT * FROM MSCluster_ResourceType", "Name", types},
		{"SELECT * FROM MSCluster_Network", "Name State Address Role", clusapiRows(t, c, client.Networks, "Address", "Role")},
		{"SELECT * FROM MSCluster_NetworkInterface", "Name State Node Address", clusapiRows(t, c, client.Interfaces, "Node", "Address")},
		{`ASSOCIATORS OF {MSCluster_ResourceGroup.Name="Cluster Group"} WHERE ResultClass = MSCluster_Resource`, "Name", members},
		// Telegraf
		{
			"SELECT Name, QuorumType, DynamicQuorumEnabled FROM MSCluster_Cluster", "Name QuorumType DynamicQuorumEnabled",
			[]string{nodes.ClusterName + ",Node Majority," + dynamicQuorum},
		},
		// microsoft/wmi
		{"SELECT * FROM MSCluster_ResourceGroup WHERE Name = 'shop' AND GroupType = '9999'", "Name State GroupType Priority", shop},
		{"SELECT * FROM MSCluster_Resource WHERE OwnerGroup = 'Cluster Group'", "Name", members},
		{"SELECT * FROM MSCluster_Resource WHERE Type = 'Generic Application' AND PrivateProperties.CurrentDirectory = '/'", "Name", []string{wmiResource}},
	}
}

// wmiQueryScript reads lines of the form "COLUMNS:QUERY", and prints the sorted rows of each as JSON.
// impacket's wmiquery cannot print the embedded object PrivateProperties.
const wmiQueryScript = `import json, sys
from impacket.dcerpc.v5 import dcomrt
from impacket.dcerpc.v5.dcom import wmi
from impacket.dcerpc.v5.dtypes import NULL
dcom = dcomrt.DCOMConnection(*sys.argv[1:])
login = wmi.IWbemLevel1Login(dcom.CoCreateInstanceEx(wmi.CLSID_WbemLevel1Login, wmi.IID_IWbemLevel1Login))
services = login.NTLMLogin("//./root/MSCluster", NULL, NULL)
tables = []
for line in sys.stdin:
    columns, query = line.strip().split(":", 1)
    enum, rows = services.ExecQuery(query), []
    try:
        while True:
            row = enum.Next(0xFFFFFFFF, 1)[0]
            rows.append(",".join(str(getattr(row, name)) for name in columns.split()))
    except wmi.DCERPCSessionError as e:
        if e.get_error_code() != 1:
            raise
    tables.append(sorted(rows))
print(json.dumps(tables))
`

// testWMIQueries compares the answers that the read-only user gets with those of ClusAPI. It
// repeats both, because the states of networks settle after the nodes start.
func testWMIQueries(t *testing.T, c *nodes.Cluster) {
	t.Helper()
	need.Programs(t, python)
	nodes.Wait(t, func() error {
		cases := wmiCases(t, c)
		var input []byte
		for _, each := range cases {
			input = fmt.Appendf(input, "%s:%s\n", each.columns, each.query)
		}
		out, err := runClient(t, c, string(input), python, "-c", wmiQueryScript, c.Nodes[1].Address(), reader, nodes.Password)
		var tables [][]string
		if err = errors.Join(err, json.Unmarshal([]byte(out), &tables)); err != nil || len(tables) != len(cases) {
			t.Fatalf("%v\n%s", err, out)
		}
		for i, each := range cases {
			if slices.Sort(each.want); len(each.want) == 0 || !slices.Equal(tables[i], each.want) {
				err = errors.Join(err, fmt.Errorf("%s\nWMI:     %q\nClusAPI: %q", each.query, tables[i], each.want))
			}
		}
		return err
	})
}

// testWMIQueryTool runs impacket's own query tool against the cluster's address.
func testWMIQueryTool(t *testing.T, c *nodes.Cluster) {
	t.Helper()
	need.Programs(t, python)
	out, err := runClient(t, c, "SELECT Name, State FROM MSCluster_Node\n", python, wmiquery, "-namespace", "//./root/MSCluster",
		"-file", "-", reader+":"+nodes.Password+"@"+clusterAddress.Addr().String())
	if err != nil || !strings.Contains(out, "| NODE1 | 0 |") || !strings.Contains(out, "| NODE2 | 0 |") {
		t.Errorf("%v\n%s", err, out)
	}
}
