//go:build system || long

package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/procfs"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/testkit/testnode"
	"clusd/opnums/client"
	"clusd/opnums/wire"
)

const groupMembers = 10 // resources that fillGroups gives each group

// BenchmarkMany applies 1,000 groups to a local three-node cluster and then lists 10,000 resources.
// It fails if that exceeds the time limits for an idle machine.
func BenchmarkMany(b *testing.B) {
	const groups = 1000
	hosts := startCluster(b, testnode.Program(b, "clusd")).hosts()
	login(b, hosts)
	path := manyGroups(b, groups)
	measure := func(name string, limit time.Duration, lines int, args ...string) {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if out, err := execute(b.Context(), b, newApp(), hosts, args...); err != nil || strings.Count(out, "\n") < lines {
					b.Fatalf("clusctl %v: %v\n%s", args, err, out[max(0, len(out)-1000):])
				}
			}
			if spent := b.Elapsed() / time.Duration(b.N); spent > limit {
				b.Fatalf("clusctl %v takes %s, and may take %s", args, spent, limit)
			}
		})
	}
	measure("apply", time.Minute, 0, "apply", "--yes", "-f", path)
	if err := newApp().run(b.Context(), fillGroups); err != nil {
		b.Fatal(err)
	}
	measure("list", 2*time.Second, groups*groupMembers, "resource", "list")
	measure("status", time.Minute, 1, "status")
	measure("top", time.Minute, 1, "top", "--once")
}

var benchGroups = flag.Int("groups", 5000, "number of groups in BenchmarkManifest")

// BenchmarkManifest applies and exports offline groups with one resource each, on a local
// three-node cluster. Run it with -benchtime 1x, because only the first apply has work to do.
func BenchmarkManifest(b *testing.B) {
	hosts := startCluster(b, testnode.Program(b, "clusd")).hosts()
	path := offlineGroups(b, 0, *benchGroups)
	measure := func(name, want string, times int, args ...string) {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if out, err := execute(b.Context(), b, newApp(), hosts, args...); err != nil || strings.Count(out, want) != times {
					b.Fatalf("clusctl %v: %v\n%s", args, err, out[max(0, len(out)-1000):])
				}
			}
		})
	}
	measure("dry-run", "+ create resource", *benchGroups, "apply", "--dry-run", "-f", path)
	measure("apply", "+ create resource", *benchGroups, "apply", "--yes", "-f", path)
	measure("unchanged", "Nothing to do.", 1, "apply", "-f", path)
	measure("export", "CommandLine", *benchGroups, "export")
}

// offlineGroups writes a manifest of offline groups with one resource each.
func offlineGroups(b *testing.B, first, count int) (path string) {
	b.Helper()
	text := []byte("groups:\n")
	for g := first; g < first+count; g++ {
		text = fmt.Appendf(text, "- name: G%05d\n  state: offline\n  resources:\n"+
			"  - {name: R%05[1]d, type: Generic Application, properties: {CommandLine: /bin/sleep 1000, CurrentDirectory: /}}\n", g)
	}
	path = filepath.Join(b.TempDir(), "groups.yaml")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		b.Fatal(err)
	}
	return path
}

// BenchmarkApplyBesideMany applies 500 new groups eight times, and reports the CPU time of the three
// nodes for the first and the last time. Run it with -benchtime 1x.
func BenchmarkApplyBesideMany(b *testing.B) {
	const each, times = 500, 8
	c := startCluster(b, testnode.Program(b, "clusd"))
	var spent []float64
	for i := range times {
		path, before := offlineGroups(b, i*each, each), c.cpuSeconds(b)
		if out, err := execute(b.Context(), b, newApp(), c.hosts(), "apply", "--yes", "-f", path); err != nil {
			b.Fatalf("%v\n%s", err, out[max(0, len(out)-1000):])
		}
		time.Sleep(time.Second) // for the work that follows the last answer
		spent = append(spent, c.cpuSeconds(b)-before)
	}
	b.Logf("CPU seconds: %.2f", spent)
	b.ReportMetric(spent[times-1]/spent[0], "last/first")
}

// cpuSeconds returns the CPU time that the nodes have used.
func (c devCluster) cpuSeconds(b *testing.B) (sum float64) {
	b.Helper()
	for _, n := range c.Nodes {
		pid, err := n.PID()
		if err != nil {
			b.Fatal(err)
		}
		p, err := procfs.NewProc(pid)
		if err != nil {
			b.Fatal(err)
		}
		stat, err := p.Stat()
		if err != nil {
			b.Fatal(err)
		}
		sum += stat.CPUTime()
	}
	return sum
}

// TestManyGroups is a smaller BenchmarkMany that checks the output instead of the time.
func TestManyGroups(t *testing.T) {
	hosts := startCluster(t, testnode.Program(t, "clusd")).hosts()
	login(t, hosts)
	const groups = 100
	check := func(line string, times int, args ...string) {
		t.Helper()
		out, err := execute(t.Context(), t, newApp(), hosts, args...)
		if n := strings.Count(out, line); err != nil || n != times {
			t.Fatalf("clusctl %v: %v; %q is there %d times, not %d\n%s", args, err, line, n, times, out[max(0, len(out)-1000):])
		}
	}
	check(" of 100 steps done, about ", 20, "apply", "--yes", "-f", manyGroups(t, groups))
	if err := newApp().run(t.Context(), fillGroups); err != nil {
		t.Fatal(err)
	}
	check("\nG0", groups, "group", "list")
	check("\nRG0", groups*groupMembers, "resource", "list")
}

// manyGroups writes a manifest of empty groups.
func manyGroups(tb testing.TB, groups int) (path string) {
	tb.Helper()
	var m strings.Builder
	m.WriteString("groups:\n")
	for g := range groups {
		fmt.Fprintf(&m, "  - name: G%04d\n", g)
	}
	path = filepath.Join(tb.TempDir(), "groups.yaml")
	if err := os.WriteFile(path, []byte(m.String()), 0o600); err != nil {
		tb.Fatal(err)
	}
	return path
}

// fillGroups writes resources directly into the registry, 100 groups in a batch. That is much
// faster than one call for each.
func fillGroups(c *client.Client) error {
	groups, err := c.GroupList()
	if err != nil {
		return err
	}
	groups = slices.DeleteFunc(groups, func(g wire.GroupEnumEntry) bool { return !strings.HasPrefix(g.Name, "G0") })
	for part := range slices.Chunk(groups, 100) {
		var batch []client.Command
		add := func(key string, values ...clusdb.Value) {
			batch = append(batch, client.Command{Type: client.BatchCreateKey, Name: key})
			for _, v := range values {
				batch = append(batch, client.Command{Type: client.BatchSetValue, Name: v.Name, Kind: uint32(v.Type), Data: v.Data})
			}
		}
		for i := range part {
			var members []string
			for n := range groupMembers {
				id := schema.NewID()
				members = append(members, id)
				add(schema.KeyResources+`\`+id,
					registry.Value{Name: schema.ValName, Type: registry.TypeSZ, Data: registry.EncodeSZ(fmt.Sprintf("R%s-%d", part[i].Name, n))},
					registry.Value{Name: schema.ValType, Type: registry.TypeSZ, Data: registry.EncodeSZ("Generic Application")})
			}
			add(schema.KeyGroups+`\`+part[i].ID, registry.Value{Name: schema.ValContains, Type: registry.TypeMultiSZ, Data: registry.EncodeMultiSZ(members)})
		}
		if err := c.Batch(batch); err != nil {
			return err
		}
	}
	return nil
}
