package clusdb

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/clusdb/registry"
)

// syncRate measures fdatasync of 256 bytes on preallocated space, on the file system of dir.
func syncRate(b *testing.B, dir string) float64 {
	b.Helper()
	f, err := os.Create(filepath.Join(dir, "syncs"))
	if err != nil {
		b.Fatal(err)
	}
	defer f.Close()
	if err := unix.Fallocate(int(f.Fd()), 0, 0, 1<<20); err != nil {
		b.Fatal(err)
	}
	if err := f.Sync(); err != nil {
		b.Fatal(err)
	}
	buf := make([]byte, 256)
	const n = 500
	start := time.Now()
	for i := range n {
		if _, err := f.WriteAt(buf, int64(i)*256); err != nil {
			b.Fatal(err)
		}
		if err := unix.Fdatasync(int(f.Fd())); err != nil {
			b.Fatal(err)
		}
	}
	return n / time.Since(start).Seconds()
}

func cpuTime(b *testing.B) time.Duration {
	b.Helper()
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// eachClients runs op on 1, 16 and 64 goroutines of a cluster of one.
func eachClients(b *testing.B, op func(db *DB, id registry.KeyID, n uint64) error) {
	b.Helper()
	for _, clients := range []int{1, 16, 64} {
		b.Run(fmt.Sprintf("clients=%d", clients), func(b *testing.B) {
			db := opened(b, formed(b))
			measure(b, []*DB{db}, benchKey(b, db), clients, op)
		})
	}
}

// eachClientsOfThree is like eachClients, with the clients spread over three nodes that use TCP on
// loopback.
func eachClientsOfThree(b *testing.B, op func(db *DB, id registry.KeyID, n uint64) error) {
	b.Helper()
	dbs, _ := realThree(b)
	id := benchKey(b, dbs[0])
	for _, clients := range []int{1, 16, 64} {
		b.Run(fmt.Sprintf("clients=%d", clients), func(b *testing.B) { measure(b, dbs[:], id, clients, op) })
	}
}

// measure reports throughput and latency, and the disk's syncs per second for comparison.
func measure(b *testing.B, dbs []*DB, id registry.KeyID, clients int, op func(db *DB, id registry.KeyID, n uint64) error) {
	b.Helper()
	rate := syncRate(b, dbs[0].o.Dir)
	var n atomic.Uint64
	times := make([][]time.Duration, clients)
	b.ReportAllocs()
	b.ResetTimer()
	cpu := cpuTime(b)
	errs := make(chan error, clients)
	for c := range clients {
		go func() {
			db := dbs[c%len(dbs)]
			for i := n.Add(1); i <= uint64(b.N); i = n.Add(1) {
				start := time.Now()
				if err := op(db, id, i); err != nil {
					errs <- err
					return
				}
				if i%16 == 0 {
					runtime.Gosched() // a connection's goroutine would wait for the next request
				}
				if i%4 == 0 { // sampled, because reading the clock costs as much as a read
					times[c] = append(times[c], time.Since(start))
				}
			}
			errs <- nil
		}()
	}
	for range clients {
		if err := <-errs; err != nil {
			b.Fatal(err)
		}
	}
	b.StopTimer()
	all := slices.Concat(times...)
	slices.Sort(all)
	if len(all) > 0 {
		b.ReportMetric(float64(all[len(all)/2].Microseconds()), "p50-us")
		b.ReportMetric(float64(all[len(all)*99/100].Microseconds()), "p99-us")
	}
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "ops/s")
	b.ReportMetric(float64(cpuTime(b)-cpu)/float64(b.N), "cpu-ns/op")
	b.ReportMetric(rate, "fdatasync/s")
}

func benchKey(b *testing.B, db *DB) (id registry.KeyID) {
	b.Helper()
	err := db.Update(context.Background(), registry.Who{}, func(tx *registry.Tx) (err error) {
		if id, _, err = tx.CreateKey(registry.Root, `Bench\Key`, nil); err != nil {
			return err
		}
		for i := range 64 {
			if err := tx.SetValue(id, fmt.Sprint("Value", i), registry.TypeBinary, make([]byte, 256)); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		b.Fatal(err)
	}
	return id
}

func BenchmarkValue(b *testing.B) { eachClients(b, readOne()) }

func BenchmarkSetValue(b *testing.B) { eachClients(b, writeOne()) }

func BenchmarkThreeValue(b *testing.B) { eachClientsOfThree(b, readOne()) }

func BenchmarkThreeSetValue(b *testing.B) { eachClientsOfThree(b, writeOne()) }

func benchNames() []string {
	names := make([]string, 64)
	for i := range names {
		names[i] = fmt.Sprint("Value", i)
	}
	return names
}

func readOne() func(db *DB, id registry.KeyID, n uint64) error {
	names, ctx := benchNames(), context.Background()
	return func(db *DB, id registry.KeyID, n uint64) error {
		return db.View(ctx, func(tx *registry.Tx) error {
			_, err := tx.Value(id, names[n%64])
			return err
		})
	}
}

func writeOne() func(db *DB, id registry.KeyID, n uint64) error {
	names, ctx, data := benchNames(), context.Background(), make([]byte, 256)
	who := registry.Who{SID: "S-1-5-21-1-2-3-500", User: `CLUS\Administrator`, Remote: "10.0.0.1:50000", Call: "ApiSetValue"}
	return func(db *DB, id registry.KeyID, n uint64) error {
		return db.Update(ctx, who, func(tx *registry.Tx) error { return tx.SetValue(id, names[n%64], registry.TypeBinary, data) })
	}
}
