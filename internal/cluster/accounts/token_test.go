package accounts

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/api/access"
	"clusd/internal/testkit/testnode"
	"clusd/opnums/win32"
)

// create adds a token that lasts an hour.
func create(tx *registry.Tx, name string, now time.Time) error {
	_, err := CreateToken(tx, &access.NewToken{Name: name, Access: access.Read, LifetimeSeconds: 3600}, &Account{}, "carol", now)
	return err
}

func TestTokenLimit(t *testing.T) {
	now := time.Now()
	testnode.Update(t, testnode.OpenDB(t), func(tx *registry.Tx) error {
		for i := range maxTokens {
			if err := create(tx, fmt.Sprint(i), now); err != nil {
				return err
			}
		}
		if err := create(tx, "more", now); !errors.Is(err, win32.ErrNoSystemResources) {
			t.Errorf("beyond the limit: %v", err)
		}
		later := now.Add(time.Hour)
		if err := errors.Join(create(tx, "7", later), create(tx, "more", later)); err != nil {
			return fmt.Errorf("replace expired tokens: %w", err)
		}
		list, err := Tokens(tx, later)
		if len(list) != maxTokens {
			t.Errorf("%d tokens", len(list))
		}
		return err
	})
}

func TestConcurrentTokensOfOneName(t *testing.T) {
	db, results := testnode.OpenDB(t), make(chan error)
	const clients = 8
	for range clients {
		go func() {
			results <- db.Update(t.Context(), registry.Who{}, func(tx *registry.Tx) error { return create(tx, "t", time.Now()) })
		}()
	}
	refused := 0
	for range clients {
		if errors.Is(<-results, win32.ErrAlreadyExists) {
			refused++
		}
	}
	if refused != clients-1 {
		t.Errorf("%d of %d were refused", refused, clients)
	}
}

// A token from a clock that was years ahead does not last for those years.
func TestPostdatedToken(t *testing.T) {
	now := time.Now()
	testnode.Update(t, testnode.OpenDB(t), func(tx *registry.Tx) error {
		if err := errors.Join(create(tx, "a", now.AddDate(3, 0, 0)), create(tx, "b", now.Add(time.Minute))); err != nil {
			return err
		}
		list, err := Tokens(tx, now)
		if len(list) != 2 || !list[0].Expired || list[1].Expired {
			t.Errorf("tokens: %+v", list)
		}
		return err
	})
}
