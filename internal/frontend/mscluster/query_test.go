package mscluster

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/bulk"
	"clusd/internal/api/control"
	"clusd/internal/api/disks"
	"clusd/internal/winproto/cim"
	"clusd/opnums/admin"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
)

// dbatools reads all instances of these classes. The expected values come from the operations
// behind ClusAPI's enumerations and control codes.
func TestInstancesAgreeWithClusAPI(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addShop()
	for _, name := range []string{"Second", "Third"} { // one inherits its timeout, and one has its own
		_, err := f.admin.CreateResource(f.find(schema.ClassGroup, "Shop"), name, "Generic Application", 0)
		f.ok(err)
	}
	for ms, o := range map[uint32]admin.Object{
		5000: f.find(schema.ClassResourceType, "Generic Application"), 7000: f.find(schema.ClassResource, "Third"),
	} {
		f.ok(f.admin.SetProperties(o, property.Common, []proplist.Property{proplist.One("PendingTimeout", proplist.SyntaxDWord, registry.EncodeDWord(ms))}))
	}
	for _, c := range []struct {
		name  string
		class schema.Class
		kind  uint32
		state func(*admin.Session, admin.Object) (uint32, error)
	}{
		{nodeClass, schema.ClassNode, admin.EnumNode, (*admin.Session).NodeState},
		{groupClass, schema.ClassGroup, admin.EnumGroup, nil},
		{resourceClass, schema.ClassResource, admin.EnumResource, nil},
		{resourceTypeClass, schema.ClassResourceType, admin.EnumResourceType, nil},
		{networkClass, schema.ClassNetwork, admin.EnumNetwork, (*admin.Session).NetworkState},
		{interfaceClass, schema.ClassNetInterface, admin.EnumNetInterface, (*admin.Session).InterfaceState},
	} {
		e, err := f.admin.Enum(c.kind)
		f.ok(err)
		f.want("SELECT * FROM "+c.name, "Name", slices.Sorted(slices.Values(itemNames(e)))...)
		if len(e.Items) == 0 {
			t.Errorf("the cluster has no %s", c.name)
		}
		for _, inst := range f.query("SELECT * FROM " + c.name) {
			o := f.find(c.class, inst.Get("Name").(string))
			f.compareProperties(inst, o)
			if c.state != nil {
				state, failed := c.state(f.admin, o)
				f.ok(failed)
				f.equal([]any{inst.Get("State"), inst.Get("Id")}, fmt.Sprint([]any{state, o.ID}))
			}
		}
	}
	f.compareProperties(f.get(`MSCluster_Cluster.Name="c1"`), admin.Object{})
}

// compareProperties compares the numbers and strings that have the same name in both protocols.
func (f *fixture) compareProperties(inst *cim.Instance, o admin.Object) {
	f.Helper()
	compared := 0
	for scope, of := range map[property.Scope]*cim.Instance{property.Common: inst, property.Private: inst.Get(privateProperties).(*cim.Instance)} {
		for _, readOnly := range []bool{false, true} {
			list, err := f.admin.Properties(o, scope, readOnly)
			f.ok(err)
			for _, p := range list {
				declared, v := of.Class.Property(p.Name), p.Values[0]
				var want any
				switch {
				case declared == nil || p.Name == "Name" && o.Class == schema.ClassResourceType:
					continue
				case declared.Type == cim.Uint32:
					want = binary.LittleEndian.Uint32(v.Data)
				case declared.Type == cim.Boolean:
					want = binary.LittleEndian.Uint32(v.Data) != 0
				case v.Syntax == proplist.SyntaxSZ:
					want = registry.DecodeSZ(v.Data)
				default:
					continue
				}
				if compared++; of.Get(p.Name) != want {
					f.Errorf("%s of %s: got %#v, want %#v", p.Name, inst.Path(), of.Get(p.Name), want)
				}
			}
		}
	}
	if compared < 3 {
		f.Errorf("%s has only %d properties of ClusAPI", inst.Path(), compared)
	}
}

func TestQueriesOfOtherTools(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addShop()
	vm := f.find(schema.ClassResource, awkward)
	f.ok(f.admin.SetProperties(vm, property.Private, []proplist.Property{proplist.One("VmId", proplist.SyntaxSZ, registry.EncodeSZ("ab-12"))}))
	f.engine.states.Store(vm.ID, failover.ResourceOnline)

	// Telegraf
	f.want("SELECT Name,QuorumType,DynamicQuorumEnabled FROM MSCluster_Cluster", "Name QuorumType DynamicQuorumEnabled Fqdn", "C1|Node Majority|1|<nil>")
	// microsoft/wmi
	f.want(`SELECT * FROM MSCluster_Resource WHERE Name = 'IT\'S "a\\b" {Ü}'`, "Name State OwnerGroup OwnerNode", awkward+"|2|Shop|N1")
	f.want("SELECT * FROM MSCluster_Resource WHERE Type = 'Virtual Machine' AND PrivateProperties.VmID = 'AB-12'", "Name", awkward)
	f.want("SELECT * FROM MSCluster_Resource WHERE OwnerGroup = 'shop' AND State <> 2", "Name ResourceClass CoreResource", "Address|2|false", "App|0|false")
	f.want("SELECT * FROM MSCluster_ResourceGroup WHERE GroupType = '9999'", "Name State OwnerNode IsCore FailbackWindowStart", "Shop|1|N1|false|-1")
	f.equal(f.invoke(clusterClass, "GetNodeClusterState").Values, "[19]")
	f.equal(f.invoke(`MSCluster_ResourceGroup="Shop"`, "GetPreferredOwners").Values, "[[N1]]")
	f.equal(f.invoke(`MSCluster_Resource="App"`, "GetPossibleOwners").Values, "[[N1]]")
	// Scripts
	f.want("SELECT * FROM MSCluster_ClusterToNode", "Antecedent Dependent", `MSCluster_Cluster.Name="C1"|MSCluster_Node.Name="N1"`)
	f.want(`SELECT * FROM MSCluster_ResourceGroupToPreferredNode WHERE GroupComponent = "MSCluster_ResourceGroup.Name='shop'"`, "PartComponent", `MSCluster_Node.Name="N1"`)
	f.want(`ASSOCIATORS OF {MSCluster_Resource="App"} WHERE AssocClass=MSCluster_ResourceToDependentResource Role=Antecedent`, "Name", "Address", awkward)
	f.want(`ASSOCIATORS OF {MSCluster_Resource="App"} WHERE ResultClass=MSCluster_Node`, "Name", "N1")
	f.want(`REFERENCES OF {MSCluster_Resource="Address"} WHERE Role=Dependent`, "Antecedent", `MSCluster_Resource.Name="App"`)
	f.want("SELECT Name FROM CIM_ComputerSystem", "Name", "C1", "N1")
	f.want("SELECT Name FROM MSCluster_Resource WHERE Name = '"+vm.ID+"' OR Name = 'none'", "Name")
	f.want("SELECT * FROM MSCluster_ClusterSharedVolume", "Name")

	var err error
	f.ns, err = f.open("root/cimv2", backupOperators)
	f.ok(err)
	f.want("SELECT Domain FROM Win32_ComputerSystem", "Domain", "WORKGROUP")
	f.want("SELECT * FROM Win32_Service WHERE Name = 'clussvc'", "State", "Running")
	f.equal(f.get("Win32_OperatingSystem=@").Get("Version"), "10.0.20348")
}

// addDisk creates a Physical Disk whose owner reports a disk with one volume.
func (f *fixture) addDisk() {
	f.Helper()
	_, err := f.admin.CreateResource(f.find(schema.ClassGroup, "Shop"), "Data", admin.TypePhysicalDisk, 0)
	f.ok(err)
	const partitionInfoExSize, offsetPath = 1160, 4
	volume := make([]byte, partitionInfoExSize)
	copy(volume[offsetPath:], registry.EncodeSZ("/srv/data"))
	f.engine.diskInfo = proplist.AppendValues(nil, []proplist.Value{
		{Syntax: proplist.SyntaxDiskSignature, Data: registry.EncodeDWord(77)},
		{Syntax: proplist.SyntaxDiskSize, Data: property.EncodeUint64(1 << 30)},
		{Syntax: proplist.SyntaxPartitionInfoEx, Data: volume},
	})
}

func TestDisks(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addShop()
	f.addDisk()
	f.want(`ASSOCIATORS OF {MSCluster_Resource="Data"} WHERE ResultClass=MSCluster_Disk`, "Id Signature Size", "77|77|1073741824")
	f.want(`ASSOCIATORS OF {MSCluster_Disk="77"} WHERE ResultClass=MSCluster_DiskPartition`, "Path", "/srv/data")
	f.want("SELECT * FROM MSCluster_AvailableDisk", "Id") // one node offers none

	f.ok(f.ns.(*namespace).serve(t.Context(), "", func(c *call) error {
		c.probed = map[any]any{availableDisks: []disks.Disk{{ID: disks.GUIDID("A"), Nodes: []string{"N1", "N2"}, SCSIAddress: []byte{1, 2, 3, 4}}}}
		r, err := c.resolve(f.path(`MSCluster_AvailableDisk.Id="{A}"`))
		f.ok(err)
		inst, err := c.instance(r)
		f.equal([]any{inst.Get("ConnectedNodes"), inst.Get("ScsiLUN")}, "[[N1 N2] 4]")
		return err
	}))
}

// Every instance is found at its path, and every association from both of its ends.
func TestPathsAndAssociationsAreConsistent(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addShop()
	f.addDisk()
	classes, err := f.ns.Classes(t.Context(), "", true)
	f.ok(err)
	links := 0
	for _, class := range classes {
		all, failed := f.ns.Instances(t.Context(), class.Name, false)
		f.ok(failed)
		for _, inst := range all {
			path := inst.Path().String()
			if again := f.get(path); again.Path().String() != path {
				t.Errorf("%s leads to %s", path, again.Path())
			}
			for _, i := range class.Keys() {
				if end := class.Properties[i]; end.Type == cim.Reference {
					links++
					found := f.query(fmt.Sprintf("REFERENCES OF {%s} WHERE ResultClass=%s Role=%s", inst.Values[i], class.Name, end.Name))
					if !slices.ContainsFunc(found, func(l *cim.Instance) bool { return reflect.DeepEqual(l.Values, inst.Values) }) {
						t.Errorf("%s is not found from its %s", path, end.Name)
					}
				}
			}
		}
	}
	if links < 100 {
		t.Errorf("checked only %d ends", links)
	}
}

func TestClasses(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	class, err := f.ns.Class(t.Context(), "mscluster_property_resource_ip_address")
	f.ok(err)
	f.equal([]any{class.Name, class.Derivation(), class.Property("EnableDhcp").Type}, "[MSCluster_Property_Resource_IP_Address [MSCluster_Property] uint32]")
	direct, err := f.ns.Classes(t.Context(), "CIM_ComputerSystem", false)
	f.ok(err)
	deep, err := f.ns.Classes(t.Context(), "CIM_ComputerSystem", true)
	f.ok(err)
	f.equal([]int{len(direct), len(deep)}, "[2 4]")
	for _, m := range f.server.models {
		for _, c := range m.classes {
			if c.Qualifiers.Has("association") && m.table(c.Name) != nil && (m.endTable(m.table(c.Name), 0) == nil || m.endTable(m.table(c.Name), 1) == nil) {
				t.Errorf("an end of %s has no table", c.Name)
			}
		}
	}
}

func TestFilterOnKeyDoesNotScan(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addShop()
	for _, name := range []string{resourceClass, groupClass, "MSCluster_ResourceGroupToResource"} {
		f.server.models["root/mscluster"].table(name).list = func(*call) ([]row, error) { return nil, fmt.Errorf("scanned %s", name) }
	}
	f.want("SELECT * FROM MSCluster_Resource WHERE (Name = 'app' OR Name = 'Address') AND State = 3", "Name", "Address", "App")
	f.want(`SELECT * FROM MSCluster_ResourceGroupToResource WHERE PartComponent = 'MSCluster_Resource.Name="App"'`, "GroupComponent", `MSCluster_ResourceGroup.Name="Shop"`)
	f.want(`ASSOCIATORS OF {MSCluster_Resource="App"} WHERE ResultClass=MSCluster_ResourceGroup`, "Name", "Shop")
}

func TestRefusalsAreCounted(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	_, err := f.open(`root\virtualization\v2`, administrators)
	f.wantStatus("namespace", err, cim.InvalidNamespace)
	_, err = f.ns.Query(t.Context(), "SELECT * FROM MSCluster_StoragePool")
	f.wantStatus("class", err, cim.InvalidClass)
	_, err = f.ns.Query(t.Context(), "SELECT * FROM MSCluster_Node WHERE Key = 'hunter2'")
	f.wantStatus("query", err, cim.InvalidQuery)
	_, err = f.try("MSCluster_StorageSpacesDirect", "EnableStorageSpacesDirect")
	f.wantStatus("declared method", err, cim.MethodNotAvailable)
	_, err = f.try(clusterClass, "Fly")
	f.wantStatus("unknown method", err, cim.MethodNotFound)
	_, err = f.ns.Instance(t.Context(), f.path(`MSCluster_Node.Name="N9"`))
	f.wantStatus("missing instance", err, cim.NotFound)
	_, err = f.ns.Instance(t.Context(), f.path(`MSCluster_Node.Id="1"`))
	f.wantStatus("wrong key", err, cim.InvalidPath)
	var got []string
	for _, e := range f.server.cfg.Refusals.Entries() {
		got = append(got, string(e.Kind)+" "+strings.Fields(e.What)[0])
		if strings.Contains(e.What, "hunter2") {
			t.Errorf("the report has a value: %s", e.What)
		}
	}
	f.equal(got, "[class root/mscluster:MSCluster_StoragePool method MSCluster_Cluster.Fly "+
		"method MSCluster_StorageSpacesDirect.EnableStorageSpacesDirect namespace root/virtualization/v2 query SELECT]")
}

// BenchmarkQuery reads 10,000 resources. ClusAPI is the operation behind ApiCreateResourceEnum,
// which returns only the common properties.
func BenchmarkQuery(b *testing.B) {
	const groups, perGroup = 100, 100
	f := newFixture(b)
	for g := range groups {
		group := fmt.Sprint("g", g)
		objects := []bulk.Object{{Ref: bulk.Ref{Class: bulk.ClassGroup, Name: group}}}
		for r := range perGroup {
			objects = append(objects, bulk.Object{
				Ref: bulk.Ref{Class: bulk.ClassResource, Name: fmt.Sprint("r", g*perGroup+r)}, Type: "Generic Application", Group: group,
				Properties: []bulk.Property{{Name: "CommandLine", Private: true, Syntax: proplist.SyntaxSZ, Data: registry.EncodeSZ("/bin/true")}},
			})
		}
		in, err := json.Marshal(bulk.CreateRequest{Objects: objects})
		f.ok(err)
		_, err = f.admin.Control(admin.ControlRequest{Code: control.CreateObjects.Code, Input: in})
		f.ok(err)
	}
	b.Run("ClusAPI", func(b *testing.B) {
		for b.Loop() {
			_, err := f.admin.ListResources([]string{"*"}, []string{"*"})
			f.ok(err)
		}
	})
	for _, c := range []struct {
		name, query string
		want        int
	}{
		{"All", "SELECT * FROM MSCluster_Resource WHERE Name LIKE 'r%'", groups * perGroup},
		{"Columns", "SELECT Name, State, OwnerNode FROM MSCluster_Resource WHERE Name LIKE 'r%'", groups * perGroup},
		{"Key", "SELECT * FROM MSCluster_Resource WHERE Name = 'r5000'", 1},
	} {
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if n := len(f.query(c.query)); n != c.want {
					b.Fatalf("got %d instances", n)
				}
			}
		})
	}
}

func TestManualListsEveryClassAndMethod(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/reference/wmi.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, table := range clusterTables() {
		_, rest, found := strings.Cut(string(page), "| `"+strings.TrimPrefix(table.name, "MSCluster_")+"` |")
		if !found && !strings.Contains(string(page), "`"+strings.TrimPrefix(table.name, "MSCluster_")+"`") {
			t.Errorf("docs/reference/wmi.md lacks %s", table.name)
		}
		line, _, _ := strings.Cut(rest, "\n")
		for name := range table.methods {
			if !strings.Contains(line, "`"+name+"`") {
				t.Errorf("docs/reference/wmi.md lacks %s.%s", table.name, name)
			}
		}
	}
}
