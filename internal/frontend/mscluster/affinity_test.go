package mscluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/schema"
	"clusd/internal/testkit/testnode"
	"clusd/internal/winproto/cim"
	"clusd/msrpc/auth"
	"clusd/opnums/admin"
)

// placementClient calls the classes of affinity rules and fault domains on a new one-node cluster.
type placementClient struct {
	t  *testing.T
	ns cim.Namespace
}

func newPlacementClients(t *testing.T) (administrator, reader placementClient) {
	t.Helper()
	c := placementClient{t: t}
	db := testnode.OpenNode(t, clusdb.FormOptions{Cluster: "DEMO", Node: "NODE1", Version: schema.Personas()[schema.DefaultPersona]})
	cluster, err := admin.New(admin.Config{DB: db, NodeName: "NODE1", Logger: zerolog.Nop()})
	c.must(err)
	server, err := New(Config{Cluster: cluster, DB: db, Logger: zerolog.Nop(), Audit: zerolog.Nop()})
	c.must(err)
	open := func(group string) placementClient {
		ns, failed := server.Open(t.Context(), "root/MSCluster", &auth.Identity{User: "u", SID: "S-1-5-21-1-2-3-1000", Groups: []string{group}}, nil)
		c.must(failed)
		return placementClient{t, ns}
	}
	return open("S-1-5-32-544"), open("S-1-5-32-551")
}

func (c placementClient) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// try calls a method with pairs of names and values.
func (c placementClient) try(path, method string, args ...any) (*cim.Instance, error) {
	c.t.Helper()
	p, err := cim.ParsePath(path)
	c.must(err)
	class, err := c.ns.Class(c.t.Context(), p.Class)
	c.must(err)
	var in *cim.Instance
	if len(args) > 0 {
		in = cim.NewInstance(class.Method(method).Input())
	}
	for i := 0; i < len(args); i += 2 {
		c.must(in.Set(args[i].(string), args[i+1]))
	}
	return c.ns.Invoke(c.t.Context(), p, method, in)
}

func (c placementClient) call(path, method string, args ...any) *cim.Instance {
	c.t.Helper()
	out, err := c.try(path, method, args...)
	c.must(err)
	return out
}

func (c placementClient) refused(want cim.Status, path, method string, args ...any) {
	c.t.Helper()
	if _, err := c.try(path, method, args...); err == nil || cim.AsError(err).Status != want {
		c.t.Errorf("%s: got %v, want %v", method, err, want)
	}
}

// rows runs a query, and returns the selected values with one line for each instance.
func (c placementClient) rows(query string) string {
	c.t.Helper()
	result, err := c.ns.Query(c.t.Context(), query)
	c.must(err)
	var lines []string
	for _, inst := range result.Instances {
		var cells []string
		for _, name := range result.Columns {
			cells = append(cells, fmt.Sprint(inst.Get(name)))
		}
		lines = append(lines, strings.Join(cells, "|"))
	}
	return strings.Join(lines, "\n")
}

func (c placementClient) want(query, rows string) {
	c.t.Helper()
	if got := c.rows(query); got != rows {
		c.t.Errorf("%s:\ngot  %q\nwant %q", query, got, rows)
	}
}

func TestAffinityRuleClass(t *testing.T) {
	t.Parallel()
	const (
		class = "MSCluster_AffinityRule"
		rule  = class + `.Name="dc"`
		query = "SELECT Name, RuleType, Enabled, SoftAntiAffinity, Groups FROM " + class
	)
	c, reader := newPlacementClients(t)
	created := c.call(class, "CreateAffinityRule", "Name", "DC", "RuleType", uint32(4)).Get("CreatedAffinityRule").(*cim.Instance)
	if created.Get("Name") != "DC" {
		t.Errorf("created %v", created.Values)
	}
	c.call(rule, "AddGroupToAffinityRule", "Groups", []string{"cluster group", "Available Storage"})
	c.call(rule, "SetAffinityRule", "SoftAntiAffinity", uint32(1))
	reader.want(query, "DC|4|1|1|[Cluster Group Available Storage]")
	c.call(rule, "SetAffinityRule", "RuleType", uint32(2), "Enabled", uint32(0))
	c.call(rule, "RemoveGroupFromAffinityRule", "Groups", []string{"Cluster Group"})
	c.refused(cim.NotFound, rule, "AddGroupToAffinityRule", "Groups", []string{"Cluster Group", "missing"})
	c.refused(cim.AlreadyExists, class, "CreateAffinityRule", "Name", "dc", "RuleType", uint32(1))
	c.refused(cim.MethodNotAvailable, rule, "AddClusterSharedVolumeToAffinityRule")
	reader.refused(cim.AccessDenied, rule, "RemoveAffinityRule")
	c.want(query, "DC|2|0|1|[Available Storage]")
	c.call(rule, "RemoveAffinityRule")
	c.want(query, "")
}

func TestFaultDomainClass(t *testing.T) {
	t.Parallel()
	const class = "MSCluster_FaultDomain"
	c, reader := newPlacementClients(t)
	path := func(name string) string {
		return class + `.Id="` + c.rows("SELECT Id FROM "+class+" WHERE Name = '"+name+"'") + `"`
	}
	c.call(class, "SetFaultDomainXML", "XML", `<Topology><Site Name="Berlin" Location="Hall 2"><Node Name="node1"/></Site></Topology>`)
	c.call(class, "CreateFaultDomain", "Name", "R7", "FaultDomainType", uint32(2000), "FaultDomain", "Berlin")
	c.call(path("NODE1"), "MoveFaultDomain", "FaultDomain", "R7")
	c.call(path("Berlin"), "SetFaultDomain", "NewName", "Bonn")
	reader.want("SELECT Name, Type, Location FROM "+class, "Bonn|1000|Hall 2\nR7|2000|\nNODE1|4000|")
	reader.want("SELECT FaultDomain FROM MSCluster_Node", "[Site:Bonn Rack:R7]")
	parent := reader.call(path("R7"), "GetParent").Get("Parent").(*cim.Instance)
	children := reader.call(path("R7"), "GetChildren").Get("Children").([]*cim.Instance)
	if parent.Get("Name") != "Bonn" || len(children) != 1 || children[0].Get("Name") != "NODE1" {
		t.Errorf("parent %v, children %v", parent.Values, children)
	}
	if got := reader.call(path("Bonn"), "GetParent").Get("Parent"); got != nil {
		t.Errorf("a site has the parent %v", got)
	}
	saved := reader.call(class, "GetFaultDomainXML").Get("XML")
	reader.refused(cim.AccessDenied, class, "SetFaultDomainXML", "XML", "<Topology/>")
	c.refused(cim.InvalidParameter, class, "SetFaultDomainXML", "XML", "<Topology>")
	c.refused(cim.NotFound, path("R7"), "MoveFaultDomain", "FaultDomain", "Paris")
	c.refused(cim.Failed, path("R7"), "RemoveFaultDomain")
	c.call(path("NODE1"), "SetFaultDomain", "FaultDomain", "")
	c.call(path("R7"), "RemoveFaultDomain")
	c.want("SELECT Name FROM "+class, "Bonn\nNODE1")
	c.call(class, "SetFaultDomainXML", "XML", saved)
	c.want("SELECT FaultDomain FROM MSCluster_Node", "[Site:Bonn Rack:R7]")
}
