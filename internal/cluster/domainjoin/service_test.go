package domainjoin

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/domain"
	"clusd/internal/testkit/testnode"
	"clusd/opnums/win32"
)

// joinedDB returns the database of a cluster that has joined a domain, and its record.
func joinedDB(t *testing.T) (*clusdb.DB, *record) {
	t.Helper()
	db := testnode.OpenDB(t)
	r := &record{Realm: "CORP.EXAMPLE", Cluster: &account{Name: "CLUS1", Current: &password{Text: "secret"}}}
	testnode.Update(t, db, r.write)
	return db, r
}

// The keeper announces the same password in each pass while the directory refuses a new account.
func TestRepeatedAnnouncementWritesNothing(t *testing.T) {
	db, r := joinedDB(t)
	op := &operation{Service: New(Config{DB: db}), ctx: t.Context()}
	announce := func() (sealed []byte) {
		if _, err := op.announce(r.Realm, &account{Name: "SHOP", Resource: "r1"}, &password{Text: randomText()}, false); err != nil {
			t.Fatal(err)
		}
		if err := db.View(t.Context(), func(tx *registry.Tx) error {
			data, failed := tx.Hidden(schema.DomainRecord)
			sealed = bytes.Clone(data)
			return failed
		}); err != nil {
			t.Fatal(err)
		}
		return sealed
	}
	first := announce()
	if second := announce(); !bytes.Equal(first, second) {
		t.Error("the second announcement has written the record again")
	}
}

// The search for a controller leaves time for the commit, also after a pass of the keeper.
func TestForcedLeaveWithoutController(t *testing.T) {
	db, _ := joinedDB(t)
	s := New(Config{DB: db, Controllers: func(ctx context.Context, _ string) ([]string, error) {
		if deadline, ok := ctx.Deadline(); !ok || time.Until(deadline) > changeTimeout/3 {
			t.Errorf("the search may last until %s", deadline)
		}
		return nil, errors.New("no name server answers")
	}})
	result, err := s.Leave(t.Context(), registry.Who{}, true, func(*registry.Tx) error { return nil })
	if err != nil || len(result.Notes) != 1 {
		t.Fatal(err, result.Notes)
	}
	if _, err = s.load(t.Context()); !errors.Is(err, ErrNotJoined) {
		t.Errorf("got %v, want %v", err, ErrNotJoined)
	}
}

func TestLeaveUnblocksNames(t *testing.T) {
	db, r := joinedDB(t)
	shop := &account{Name: "SHOP", Resource: "r1", Blocked: domain.StatusDeleted}
	r.Names = []*account{shop}
	var key registry.KeyID
	testnode.Update(t, db, func(tx *registry.Tx) (err error) {
		key, _, err = tx.CreateKey(registry.Root, `Resources\r1\Parameters`, nil)
		return errors.Join(err, r.write(tx), shop.show(tx, "01", "dc"))
	})
	s := New(Config{DB: db, Controllers: noControllers})
	if _, err := s.Leave(t.Context(), registry.Who{}, true, allow); err != nil {
		t.Fatal(err)
	}
	testnode.Update(t, db, func(tx *registry.Tx) error {
		for v := range tx.Values(key) {
			t.Errorf("the name still has %s", v.Name)
		}
		return nil
	})
}

func allow(*registry.Tx) error { return nil }

func noControllers(context.Context, string) ([]string, error) { return nil, nil }

// Readers that wait for a controller are limited, and do not delay a change.
func TestReadersStarveNoChange(t *testing.T) {
	db, _ := joinedDB(t)
	member := new(Member)
	t.Cleanup(member.Attach(db))
	type reader struct{}
	var waiting atomic.Int32
	s := New(Config{DB: db, Member: member, Controllers: func(ctx context.Context, _ string) ([]string, error) {
		if ctx.Value(reader{}) != nil {
			waiting.Add(1)
			<-t.Context().Done()
		}
		return nil, nil
	}})
	reading := context.WithValue(t.Context(), reader{}, true)
	questions := []func(context.Context) error{
		func(ctx context.Context) error { return s.CheckManageable(ctx, "SHOP") },
		func(ctx context.Context) error { return s.Verify(ctx, &Name{}) },
		func(ctx context.Context) error {
			_, err := s.Container(ctx)
			return err
		},
		func(ctx context.Context) error {
			_, err := s.Membership(ctx)
			return err
		},
	}
	s.reads.patience = 50 * time.Millisecond
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	for i := range maxReads {
		wg.Go(func() { _ = questions[i%len(questions)](reading) })
	}
	testnode.Wait(t, func() error {
		if n := waiting.Load(); n < maxReads {
			return fmt.Errorf("only %d readers have got a turn", n)
		}
		return nil
	})
	for i, question := range questions {
		if err := question(t.Context()); !errors.Is(err, win32.ErrBusy) {
			t.Errorf("question %d beyond the limit: %v", i, err)
		}
	}
	if _, err := s.Leave(t.Context(), registry.Who{}, true, allow); err != nil {
		t.Error(err)
	}
}

func TestWitnessGetsPasswordDuringPass(t *testing.T) {
	db, r := joinedDB(t)
	member := new(Member)
	t.Cleanup(member.Attach(db))
	passing := make(chan struct{})
	s := New(Config{DB: db, Member: member, Controllers: func(context.Context, string) ([]string, error) {
		select {
		case passing <- struct{}{}:
		case <-t.Context().Done():
		}
		<-t.Context().Done()
		return nil, nil
	}})
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	wg.Go(func() {
		s.Run(t.Context(), zerolog.Nop(), func(*registry.Tx) (*Wanted, error) { return new(Wanted), nil })
	})
	<-passing
	for _, text := range []string{"second", "third"} {
		r.Cluster.Current.Text = text
		testnode.Update(t, db, r.write)
		testnode.Wait(t, func() error {
			if _, passwords := member.Credentials(); passwords[0] != text {
				return fmt.Errorf("the witness has %q, want %q", passwords, text)
			}
			return nil
		})
	}
}

func TestLimitOfNames(t *testing.T) {
	db, r := joinedDB(t)
	for i := range maxNames - 1 {
		r.Names = append(r.Names, &account{Name: fmt.Sprint("NAME", i)})
	}
	testnode.Update(t, db, r.write)
	op := &operation{Service: New(Config{DB: db}), ctx: t.Context()}
	if _, err := op.announce(r.Realm, &account{Name: "LAST", Resource: "r1"}, &password{Text: randomText()}, false); err != nil {
		t.Fatal(err)
	}
	_, err := op.announce(r.Realm, &account{Name: "BEYOND", Resource: "r2"}, &password{Text: randomText()}, false)
	if err == nil || !strings.Contains(err.Error(), "at most 250") {
		t.Errorf("got %v, want the documented limit", err)
	}
}
