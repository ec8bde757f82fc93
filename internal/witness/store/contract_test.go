//go:build system || long

//nolint:thelper // these functions are the bodies of tests, whose own lines must be reported
package store

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"clusd/internal/api/location"
	"clusd/internal/testkit/storetest"
	"clusd/internal/witness"
)

// eachStore calls fn for every kind of store. The server is nil for a directory and a disk.
func eachStore[T interface {
	testing.TB
	Run(string, func(T)) bool
}](t T, fn func(T, location.Location, *storetest.Server)) {
	t.Run("directory", func(t T) { fn(t, storetest.Directory(t), nil) })
	t.Run("disk", func(t T) { fn(t, storetest.Disk(t), nil) })
	for name, start := range map[string]func(testing.TB, storetest.Host) *storetest.Server{
		"samba": storetest.Samba, "azurite": storetest.Azurite, "seaweedfs": storetest.SeaweedFS,
	} {
		t.Run(name, func(t T) {
			s := start(t, storetest.Host{})
			fn(t, s.Location, s)
		})
	}
}

func TestContract(t *testing.T) {
	eachStore(t, func(t *testing.T, l location.Location, server *storetest.Server) {
		t.Parallel()
		if !t.Run("missing", func(t *testing.T) { testMissing(t, l) }) {
			t.FailNow()
		}
		t.Run("writers", func(t *testing.T) { testWriters(t, l) })
		t.Run("votes", func(t *testing.T) { testVotes(t, l, 3) })
		t.Run("flaws", func(t *testing.T) { // Azurite claims a replica in another region
			flaw := ""
			if l.Kind == location.Azure {
				flaw = "Standard_RAGRS"
			}
			wantFlaw(t, inspect(t, newNode(t), l), flaw, false)
		})
		if l.Kind == location.Azure {
			t.Run("token", func(t *testing.T) { testVotes(t, withToken(t, l), 5) })
		}
		if server != nil {
			t.Run("credentials", func(t *testing.T) { testWrongKey(t, l) })
			t.Run("outage", func(t *testing.T) { testOutage(t, server) })
		}
	})
}

// testMissing checks that only Format creates a witness, and that nothing extends it.
func testMissing(t *testing.T, l location.Location) {
	t.Helper()
	s := open(t, l)
	sector := bytes.Repeat([]byte{1}, int(s.SectorSize()))
	if _, err := s.Exchange(t.Context(), len(sector), sector, len(sector)); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("a write to a missing witness: %v", err)
	}
	if _, err := s.Read(t.Context(), len(sector)); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("a read of a missing witness: %v", err)
	}
	h, err := format(t.Context(), s, 1)
	must(t, err)
	if l.Kind == location.Disk {
		return
	}
	_, err = s.Exchange(t.Context(), h.Size(), sector, h.Size())
	wantError(t, err, "truncated")
	if image, failed := s.Read(t.Context(), 2*h.Size()); failed != nil || len(image) != h.Size() {
		t.Errorf("read %d bytes, %v; want %d", len(image), failed, h.Size())
	}
}

// rounds returns n, or less for SeaweedFS, where the loser of a race waits for a second.
func rounds(l location.Location, n uint64) uint64 {
	if l.Kind == location.S3 {
		return n / 4
	}
	return n
}

// testWriters has processes count in adjacent sectors at once. Each must see its own write and every
// write that had returned before it began.
func testWriters(t *testing.T, l location.Location) {
	t.Helper()
	const writers = 3
	writes := rounds(l, 20)
	h, err := format(t.Context(), open(t, l), 2)
	must(t, err)
	size := int(h.SectorSize)
	var returned [writers]atomic.Uint64
	check := func(op func() ([]byte, error)) {
		var before [writers]uint64
		for i := range before {
			before[i] = returned[i].Load()
		}
		image, failed := op()
		if failed != nil || len(image) != h.Size() {
			t.Errorf("%d bytes, %v", len(image), failed)
			return
		}
		for i, least := range before {
			if got := binary.BigEndian.Uint64(image[(1+i)*size:]); got < least {
				t.Errorf("the sector of writer %d has %d after its write of %d returned", i, got, least)
			}
		}
	}
	var wg sync.WaitGroup
	for i := range writers {
		s := open(t, l)
		wg.Go(func() {
			for n := uint64(1); n <= writes && !t.Failed(); n++ {
				sector := make([]byte, size)
				binary.BigEndian.PutUint64(sector, n)
				check(func() ([]byte, error) {
					image, failed := s.Exchange(t.Context(), (1+i)*size, sector, h.Size())
					if failed == nil && !bytes.HasPrefix(image[(1+i)*size:], sector) {
						failed = errors.New("a writer does not see its own write")
					}
					return image, failed
				})
				returned[i].Store(n)
				if n%4 == 0 {
					check(func() ([]byte, error) { return s.Read(t.Context(), h.Size()) })
				}
			}
		})
	}
	wg.Wait()
	check(func() ([]byte, error) { return open(t, l).Read(t.Context(), h.Size()) })
}

// testVotes has candidates race for the vote of each term, through the real protocol.
func testVotes(t *testing.T, l location.Location, id uint64) {
	t.Helper()
	terms := rounds(l, 10)
	h, err := format(t.Context(), open(t, l), id)
	must(t, err)
	var clients [3]*witness.Client
	for i := range clients {
		clients[i], err = witness.NewClient(open(t, l), h, key, i)
		must(t, err)
	}
	race := func(term uint64, candidates []*witness.Client) int32 {
		var granted atomic.Int32
		var wg sync.WaitGroup
		for _, c := range candidates {
			wg.Go(func() {
				a, failed := c.Ask(t.Context(), witness.Request{Kind: witness.Vote, Term: term})
				// A page cache may show a sector in the middle of its write. That gives no answer.
				if failed != nil && !errors.Is(failed, witness.ErrDamaged) {
					t.Error(failed)
				} else if failed == nil && a.Granted {
					granted.Add(1)
				}
			})
		}
		wg.Wait()
		return granted.Load()
	}
	for term := uint64(1); term <= terms; term++ {
		if n := race(term, clients[:]); n > 1 {
			t.Errorf("%d candidates got the vote of term %d", n, term)
		}
	}
	if first, second := race(terms+1, clients[:1]), race(terms+1, clients[1:2]); first != 1 || second != 0 {
		t.Errorf("the first candidate got %d votes and the second %d", first, second)
	}
}

// withToken replaces an account key by a shared access signature for one container.
func withToken(t *testing.T, l location.Location) location.Location {
	t.Helper()
	const permissions = "rcwd"
	expiry := time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
	accountKey, err := base64.StdEncoding.DecodeString(string(l.Key))
	must(t, err)
	mac := hmac.New(sha256.New, accountKey)
	fmt.Fprintf(mac, "%s\n\n%s\n/blob/%s/%s\n\n\n\n%s\nc\n\n\n\n\n\n\n", permissions, expiry, l.User, path.Base(l.Address), azureVersion)
	token := url.Values{"sv": {azureVersion}, "sr": {"c"}, "sp": {permissions}, "se": {expiry}, "sig": {base64.StdEncoding.EncodeToString(mac.Sum(nil))}}
	l.Key, l.Token = "", location.Secret(token.Encode())
	return l
}

func testWrongKey(t *testing.T, l location.Location) {
	t.Helper()
	l.Key = "d3Jvbmcga2V5"
	_, err := open(t, l).Read(t.Context(), 4096)
	if err == nil || errors.Is(err, fs.ErrNotExist) || strings.Contains(err.Error(), string(l.Key)) {
		t.Errorf("a read with a wrong key: %v", err)
	}
	if l.Kind == location.SMB && !errors.Is(err, witness.ErrLogon) {
		t.Errorf("a wrong password is not recognized: %v", err)
	}
}

// testOutage checks that a hanging server blocks no caller, and that the store works again later.
func testOutage(t *testing.T, server *storetest.Server) {
	t.Helper()
	s := open(t, server.Location)
	h, err := format(t.Context(), s, 4)
	must(t, err)
	c, err := witness.NewClient(s, h, key, 0)
	must(t, err)
	_, err = c.Ask(t.Context(), witness.Request{Kind: witness.Vote, Term: 1})
	must(t, err)
	vote := func(ctx context.Context) error {
		_, failed := c.Ask(ctx, witness.Request{Kind: witness.Vote, Term: 2})
		return failed
	}
	server.Pause()
	for range 2 { // a write, and then the first read of a new process
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		if err = vote(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a vote on a hanging server: %v", err)
		}
		cancel()
	}
	server.Resume()
	must(t, vote(t.Context()))

	server.Stop()
	if _, err = s.Read(t.Context(), h.Size()); err == nil || errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a read from a stopped server: %v", err)
	}
	if server.Location.Kind == location.SMB { // the one client with a session to set up again
		server.Start()
		must(t, vote(t.Context()))
	}
}

func BenchmarkStores(b *testing.B) {
	eachStore(b, func(b *testing.B, l location.Location, _ *storetest.Server) {
		s := open(b, l)
		h, err := format(b.Context(), s, 1)
		must(b, err)
		b.Run("read", func(b *testing.B) {
			for b.Loop() {
				_, err = s.Read(b.Context(), h.Size())
				must(b, err)
			}
		})
		b.Run("exchange", func(b *testing.B) {
			sector := make([]byte, h.SectorSize)
			for b.Loop() {
				sector[0]++
				_, err = s.Exchange(b.Context(), len(sector), sector, h.Size())
				must(b, err)
			}
		})
	})
}

var key = []byte("key of the cluster")

// format makes a witness with the given ID.
func format(ctx context.Context, s witness.Store, id uint64) (witness.Header, error) {
	h := witness.Header{Epoch: 1, ID: id, Slots: 8, SectorSize: s.SectorSize()}
	return h, witness.Format(ctx, s, h, key)
}
