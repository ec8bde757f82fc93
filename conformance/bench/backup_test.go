//go:build long

package bench

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
)

// BenchmarkBackup times clusctl backup create on three nodes with 10,000 resources, and etcdctl
// snapshot save on three members of etcd. etcd has one key for each resource, and their values have
// as many bytes as clusd's snapshot. One client writes to each system meanwhile, and no write may
// fail.
func BenchmarkBackup(b *testing.B) {
	const groups, members = 1000, 10
	const mapperPort = ":4135" // as StartForFaults configures it
	need.Programs(b, "etcdctl")
	dir := b.TempDir()
	program, file := filepath.Join(dir, "clusctl"), filepath.Join(dir, "backup")
	if err := nodes.Command("", "go", "build", "-o", program, "clusd/cmd/clusctl"); err != nil {
		b.Fatal(err)
	}
	c := nodes.StartForFaults(b, nodes.FaultOptions{Loopback: true, Timing: "tolerant"})
	b.Setenv("CLUSCTL_PASSWORD", nodes.Password)
	clusctl := func(args ...string) *exec.Cmd {
		return exec.Command(program, append(args, "--host", c.Nodes[0].Address()+mapperPort, "--user", nodes.User)...)
	}
	manifest := []byte("groups:\n")
	for g := range groups {
		manifest = fmt.Appendf(manifest, "- name: G%d\n  state: offline\n  resources:\n", g)
		for r := range members {
			manifest = fmt.Appendf(manifest, "  - {name: R%d-%d, type: Generic Application, properties: {CommandLine: /bin/sleep 1000, CurrentDirectory: /}}\n", g, r)
		}
	}
	if err := os.WriteFile(file, manifest, 0o600); err != nil {
		b.Fatal(err)
	}
	output(b, clusctl("apply", "--yes", "-f", file))
	var made struct {
		Manifest struct {
			Resources int
			Members   []struct{ Size int }
		}
	}
	if err := json.Unmarshal(output(b, clusctl("backup", "create", file, "-o", "json")), &made); err != nil || made.Manifest.Resources < groups*members {
		b.Fatalf("%+v: %v", made, err)
	}
	size := made.Manifest.Members[0].Size
	s, err := c.Nodes[1].Connect(b.Context(), nodes.Patience)
	if err != nil {
		b.Fatal(err)
	}
	defer s.Close()
	if _, err = s.CreateKey("Bench"); err != nil {
		b.Fatal(err)
	}
	e := newEtcd(b)
	e.fill(b, groups*members, size/(groups*members))
	value := make([]byte, benchBytes)
	b.Run("clusd", func(b *testing.B) {
		timeBackups(b, size, file, func() *exec.Cmd { return clusctl("backup", "create", file) },
			func() error { return s.SetValue("Bench", benchName(), value) })
	})
	b.Run("etcd", func(b *testing.B) {
		timeBackups(b, size, file, func() *exec.Cmd {
			return exec.Command("etcdctl", "--endpoints", "https://"+e.members[0].client, "--cacert", filepath.Join(e.dir, certificateFile),
				"snapshot", "save", file)
		}, func() error { return e.members[1].put(b.Context(), nodes.Patience, benchName(), value) })
	})
}

func output(b *testing.B, cmd *exec.Cmd) []byte {
	b.Helper()
	out, err := cmd.Output()
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%w: %s", err, failed.Stderr[max(0, len(failed.Stderr)-1000):])
	}
	if err != nil {
		b.Fatalf("%s: %v", cmd, err)
	}
	return out
}

// fill stores keys with random values of size bytes.
func (e *etcd) fill(b *testing.B, keys, size int) {
	b.Helper()
	const batch = 100 // etcd allows 128 operations in a transaction
	for first := 0; first < keys; first += batch {
		var ops []*pb.RequestOp
		for i := first; i < min(first+batch, keys); i++ {
			put := &pb.PutRequest{Key: fmt.Append(nil, "resource", i), Value: make([]byte, size)}
			rand.Read(put.Value)
			ops = append(ops, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}})
		}
		if _, err := e.members[0].Txn(b.Context(), &pb.TxnRequest{Success: ops}); err != nil {
			b.Fatal(err)
		}
	}
}

// timeBackups runs a command that writes file, while a client calls write every 10 ms.
func timeBackups(b *testing.B, size int, file string, command func() *exec.Cmd, write func() error) {
	b.Helper()
	var took, writes []time.Duration
	var stop atomic.Bool
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop.Store(true)
	wg.Go(func() {
		for len(writes) == 0 || !stop.Load() {
			began := time.Now()
			if err := write(); err != nil {
				b.Errorf("a write failed during a backup: %v", err)
			}
			writes = append(writes, time.Since(began))
			nodes.Sleep(b.Context(), 10*time.Millisecond)
		}
	})
	for b.Loop() {
		began := time.Now()
		output(b, command())
		took = append(took, time.Since(began))
	}
	stop.Store(true)
	wg.Wait()
	info, err := os.Stat(file)
	if err != nil {
		b.Fatal(err)
	}
	slices.Sort(took)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(milliseconds(took[len(took)/2]), "median-ms")
	b.ReportMetric(milliseconds(slices.Max(took)), "max-ms")
	b.ReportMetric(float64(size)/(1<<20), "MiB-data")
	b.ReportMetric(float64(info.Size())/(1<<20), "MiB-file")
	b.ReportMetric(float64(len(writes)), "writes")
	b.ReportMetric(milliseconds(slices.Max(writes)), "max-write-ms")
}
