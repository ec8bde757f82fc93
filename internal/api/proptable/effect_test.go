package proptable

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

// readers names the code that acts on the properties of each class or type: a pattern of files, or
// FILE:FUNCTION. A type without an entry cannot run.
var readers = map[string][]string{
	"cluster": {
		"failover/engine/load.go:readCluster", "clusdb/membership.go", "clusdb/schema/heartbeat.go", "clusdb/schema/networks.go",
		"cmd/clusd/internal/node/loglevel.go", "clusdb/schema/*:ClusterSecurity",
	},
	"group":        {"failover/engine/load.go:readGroup"},
	Private:        {"failover/engine/load.go:readPrivate"},
	"groupset":     {"failover/engine/load.go:readSet"},
	"resource":     {"failover/engine/load.go:readResource", "failover/engine/load_keeptrying.go", "failover/engine/monitored.go"},
	"resourcetype": {"failover/engine/monitored.go", "failover/engine/load.go:object", "opnums/admin/names.go:showName"},
	"node":         {"failover/engine/load.go:ruleDomain", "clusdb/schema/schema.go"},
	"network":      {"clusdb/schema/networks.go"},

	"IP Address":               {"resmon/types/address/want.go", "resmon/types/address/ip.go"},
	"IPv6 Address":             {"resmon/types/address/want.go"},
	"Network Name":             {"resmon/types/address/name.go", "resmon/types/address/dns.go", "opnums/admin/domain.go:againstAccount"},
	"Distributed Network Name": {"resmon/types/address/name.go", "resmon/types/address/dns.go"},
	"Generic Application":      {"resmon/types/application.go", "resmon/types/healthcheck.go"},
	"Generic Service":          {"resmon/types/service.go", "resmon/types/unit*", "resmon/types/work.go", "resmon/types/healthcheck.go"},
	"Generic Script":           {"resmon/types/script.go", "resmon/types/work.go", "resmon/types/suspend.go"},
	"Physical Disk":            {"resmon/types/storage/disk.go", "opnums/admin/disk*:wantedDisk"},
	"Storage Pool":             {"resmon/types/storage/pool.go"},
	"File Server":              {"internal/workload/fileserver/server.go", "internal/workload/fileserver/serverport.go"},
	"File Share":               {"internal/workload/fileserver/share.go", "internal/workload/fileserver/permissions.go"},
	"NFS Share":                {"internal/workload/fileserver/export.go"},
	"Virtual Machine":          {"internal/workload/guest/*.go", "failover/engine/guests.go"},
	"Container":                {"internal/workload/container/container.go", "resmon/types/healthcheck.go"},
	"File Share Witness":       {"internal/api/location/*", "opnums/admin/witness*"},
	"Cloud Witness":            {"internal/api/location/*", "opnums/admin/witness*"},
}

// usedWithoutEffect lists the marked properties that the code names all the same, and why.
var usedWithoutEffect = map[string]string{
	"cluster BackupInProgress":                        "the server computes it",
	"cluster QuorumArbitrationTimeMax":                "a control code reports it",
	"resource ResourceSpecificStatus":                 "the server computes it",
	"groupset FaultDomains":                           "a registry key has that name",
	"Network Name ExcludeNetworks":                    "it is read for distributed names only",
	"Network Name InUseNetworks":                      "the handler reports it",
	"Distributed Network Name RegisterAllProvidersIP": "it is read for ordinary names only",
	"Physical Disk DiskIdType":                        "the server derives it",
	"Cloud Witness msft-cloud-witness":                "the default container has that name",
}

// serverSource parses the code of the server, without the tests and the schemas of types.
func serverSource(t *testing.T) map[string]*ast.File {
	t.Helper()
	root, files := os.DirFS("../../.."), map[string]*ast.File{}
	schemas := []string{"kinds.go", "standard.go", "version2.go", "alias.go"}
	for _, dir := range []string{"clusdb", "failover", "resmon", "opnums/admin", "cmd/clusd/internal", "internal/api", "internal/cluster", "internal/workload"} {
		err := fs.WalkDir(root, dir, func(name string, _ fs.DirEntry, err error) error {
			if err != nil || path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") || slices.Contains(schemas, path.Base(name)) {
				return err
			}
			text, err := fs.ReadFile(root, name)
			if err == nil {
				files[name], err = parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return files
}

func literal(n ast.Node) string {
	if l, ok := n.(*ast.BasicLit); ok && l.Kind == token.STRING {
		return strings.Trim(l.Value, "\"`")
	}
	return ""
}

// stringUses maps each string to the functions that use it, as FILE:FUNCTION. It follows constants.
func stringUses(files map[string]*ast.File) map[string][]string {
	constants, uses := map[string]string{}, map[string][]string{}
	for _, f := range files {
		for n := range ast.Preorder(f) {
			if spec, ok := n.(*ast.ValueSpec); ok {
				for i, value := range spec.Values {
					constants[f.Name.Name+"."+spec.Names[i].Name] = literal(value)
				}
			}
		}
	}
	for name, f := range files {
		for _, decl := range f.Decls {
			function, ok := decl.(*ast.FuncDecl)
			if !ok {
				continue
			}
			for n := range ast.Preorder(function) {
				text := literal(n)
				switch n := n.(type) {
				case *ast.Ident:
					text = constants[f.Name.Name+"."+n.Name]
				case *ast.SelectorExpr:
					if from, named := n.X.(*ast.Ident); named {
						text = constants[from.Name+"."+n.Sel.Name]
					}
				}
				if text != "" {
					uses[text] = append(uses[text], name+":"+function.Name.Name)
				}
			}
		}
	}
	return uses
}

// reader returns a function of the row's readers that uses its name, or "".
func reader(r *Row, uses map[string][]string) string {
	name := strings.Replace(ValueName(r.Name), "Antiaffinity", "AntiAffinity", 1) // Windows has both spellings
	for _, place := range uses[name] {
		for _, pattern := range readers[cmp.Or(r.Type, r.Class)] {
			if !strings.Contains(pattern, ":") {
				pattern += ":*"
			}
			if found, _ := path.Match(pattern, place); found {
				return place
			}
		}
	}
	return ""
}

// disagreement says how a writable row contradicts the code, or returns "".
func disagreement(r *Row, uses map[string][]string) string {
	scope, read := cmp.Or(r.Type, r.Class), reader(r, uses)
	shared := slices.ContainsFunc(Rows(), func(other Row) bool { return other.Name == r.Name && other.NoEffect == "" })
	switch {
	case r.Meaning == "":
		return `it needs a meaning, or "stored only: " and the reason`
	case r.Name == "Description", r.Min == r.Max: // the one is for people, and the other cannot change
	case r.NoEffect == "" && read == "":
		return `no code reads it: mark it with "stored only: ", or add the code to readers`
	case r.NoEffect == "", usedWithoutEffect[scope+" "+r.Name] != "":
	case read != "":
		return "it is marked as having no effect, but " + read + " reads it"
	case !shared && uses[r.Name] != nil:
		return "it is marked as having no effect, but " + uses[r.Name][0] + " uses its name"
	}
	return ""
}

// Each writable property is read by the code of its class or type, or is marked and read by none.
func TestMarksMatchCode(t *testing.T) {
	uses := stringUses(serverSource(t))
	for _, r := range Rows() {
		if r.Mode == ReadOnly || r.Mode == Same {
			continue
		}
		if why := disagreement(&r, uses); why != "" {
			t.Errorf("%s %s: %s", cmp.Or(r.Type, r.Class), r.Name, why)
		}
	}
	for _, wrong := range []Row{
		{Class: "cluster", Name: "ClusSvcHangTimeout"},
		{Class: "cluster", Name: "ClusSvcHangTimeout", Meaning: "an effect"},
		{Class: "resource", Type: "Generic Service", Name: "UseNetworkName", Meaning: "the effect in another type"},
		{Class: "group", Name: "Priority", Meaning: "stored only: no", NoEffect: "no"},
		{Class: "node", Name: "PossibleOwners", Meaning: "stored only: no", NoEffect: "no"},
	} {
		if wrong.Max = 1; disagreement(&wrong, uses) == "" {
			t.Errorf("the check accepts %+v", wrong)
		}
	}
}

func TestWarnings(t *testing.T) {
	for _, c := range []struct {
		noun, kind, name string
		want             int
	}{
		{"cluster", "", "autobalancermode", 1},
		{"cluster", "", "SameSubnetDelay", 0},
		{"group", "", "CleanStopTime", 0},
		{"group set", "", "UpdateDomains", 1},
		{"resource", "generic service", "UseNetworkName", 1},
		{"resource", "Generic Application", "UseNetworkName", 0},
		{"resource", "ocf:heartbeat:Dummy", "UseNetworkName", 0},
		{"resource", "MSMQ", "Name", 1},
		{"type", "MSMQ", "Name", 0},
		{"type", "IP Address", "EnableNetBIOS", 1},
	} {
		if got := Warnings(c.noun, c.kind, []string{c.name, c.name}); len(got) != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

// A manifest falls back on the default, so no default may be refused.
func TestRefusals(t *testing.T) {
	found := 0
	for _, r := range Rows() {
		if r.Refused() == "" {
			continue
		}
		if found++; r.Refusal([]byte{1, 0, 0, 0}) == "" || r.Refusal([]byte{byte(r.Number), 0, 0, 0}) != "" || r.Refusal(nil) != "" {
			t.Errorf("%s must refuse 1, and accept its default", r.Name)
		}
	}
	if found != len(refusals) {
		t.Errorf("only %d of %d refusals have a row", found, len(refusals))
	}
}
