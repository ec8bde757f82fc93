package clusdb

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"

	"clusd/clusdb/registry"
)

func update(tb testing.TB, db *DB, fn func(tx *registry.Tx) error) {
	tb.Helper()
	if err := db.Update(context.Background(), registry.Who{}, fn); err != nil {
		tb.Fatal(err)
	}
}

func view(tb testing.TB, db *DB, fn func(tx *registry.Tx) error) {
	tb.Helper()
	if err := db.View(context.Background(), fn); err != nil {
		tb.Fatal(err)
	}
}

func TestDepth(t *testing.T) {
	db := opened(t, formed(t))
	name := strings.Repeat("n", registry.MaxKeyName)
	id := registry.Root
	for range 4 { // in pieces, so that one command stays within its bounds
		update(t, db, func(tx *registry.Tx) (err error) {
			id, _, err = tx.CreateKey(id, strings.TrimSuffix(strings.Repeat(name+`\`, registry.MaxDepth/4), `\`), nil)
			return err
		})
	}
	err := db.Update(context.Background(), registry.Who{}, func(tx *registry.Tx) error {
		_, _, err := tx.CreateKey(id, "one too deep", nil)
		return err
	})
	if !errors.Is(err, registry.ErrTooDeep) {
		t.Errorf("key at depth %d: %v", registry.MaxDepth+1, err)
	}
	view(t, db, func(tx *registry.Tx) error {
		path, err := tx.Path(id)
		if err == nil && len(path) != registry.MaxDepth*(registry.MaxKeyName+1)-1 {
			err = fmt.Errorf("path of %d bytes", len(path))
		}
		if err != nil {
			return err
		}
		found, err := tx.OpenKey(registry.Root, strings.ToUpper(path))
		if err == nil && found != id {
			err = fmt.Errorf("found %d, want %d", found, id)
		}
		return err
	})
}

func TestValueSize(t *testing.T) {
	db := opened(t, formed(t))
	for _, n := range []int{registry.MaxValueSize, registry.HeadDataSize + 1, registry.HeadDataSize, 0, registry.MaxValueSize - 1, 3} {
		data := bytes.Repeat([]byte{byte(n % 251)}, n)
		update(t, db, func(tx *registry.Tx) error { return tx.SetValue(registry.Root, "Data", registry.TypeBinary, data) })
		view(t, db, func(tx *registry.Tx) error {
			v, err := tx.Value(registry.Root, "data")
			if err == nil && !bytes.Equal(v.Data, data) {
				err = fmt.Errorf("%d bytes come back as %d", n, len(v.Data))
			}
			return err
		})
	}
	tooLarge := func(what string, fn func(tx *registry.Tx) error) {
		t.Helper()
		if err := db.Update(context.Background(), registry.Who{}, fn); !errors.Is(err, registry.ErrTooLarge) {
			t.Errorf("%s: %v", what, err)
		}
	}
	tooLarge("value", func(tx *registry.Tx) error {
		return tx.SetValue(registry.Root, "Data", registry.TypeBinary, make([]byte, registry.MaxValueSize+1))
	})
	tooLarge("command", func(tx *registry.Tx) error {
		for i := range 5 {
			if err := tx.SetValue(registry.Root, fmt.Sprint("Data", i), registry.TypeBinary, make([]byte, registry.MaxValueSize)); err != nil {
				return err
			}
		}
		return nil
	})
	tooLarge("operations", func(tx *registry.Tx) error {
		for range registry.MaxCommandOps + 1 {
			if err := tx.SetDWord(registry.Root, "Data", 1); err != nil {
				return err
			}
		}
		return nil
	})
	name := strings.Repeat("a", registry.MaxValueName)
	tooLarge("long names", func(tx *registry.Tx) error { // 16 KB each become 80 KB
		for i := range 250 {
			if err := tx.SetDWord(registry.Root, fmt.Sprint(i, "-", name)[:registry.MaxValueName], 1); err != nil {
				return err
			}
		}
		return nil
	})
	update(t, db, func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, name, 1) })
	view(t, db, func(tx *registry.Tx) error {
		v, err := tx.DWord(registry.Root, strings.ToUpper(name), 0)
		if err == nil && v != 1 {
			err = errors.New("value with a long name is lost")
		}
		return err
	})
}

// A key with the maximum number of values can be deleted by one command.
func TestManyValues(t *testing.T) {
	db := opened(t, formed(t))
	var id registry.KeyID
	update(t, db, func(tx *registry.Tx) (err error) { id, _, err = tx.CreateKey(registry.Root, "Many", nil); return err })
	for n := 0; n < registry.MaxValues; n += 8192 {
		update(t, db, func(tx *registry.Tx) error {
			for i := range 8192 {
				if err := tx.SetDWord(id, fmt.Sprint("v", n+i), 0); err != nil {
					return err
				}
			}
			return nil
		})
	}
	err := db.Update(context.Background(), registry.Who{}, func(tx *registry.Tx) error { return tx.SetDWord(id, "one more", 0) })
	if !errors.Is(err, registry.ErrTooLarge) {
		t.Errorf("value %d: %v", registry.MaxValues+1, err)
	}
	update(t, db, func(tx *registry.Tx) error { return tx.DeleteKey(registry.Root, "Many") })
	view(t, db, func(tx *registry.Tx) error {
		txn := tx.Revision().Begin()
		defer txn.Discard()
		for _, space := range []byte("iovwc") { // the key spaces of a key's records
			err := txn.Scan(binary.BigEndian.AppendUint64([]byte{space}, uint64(id)), nil, 1, false, func(suffix, _ []byte) error {
				return fmt.Errorf("record %c %x is left", space, suffix)
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}

func TestManyKeys(t *testing.T) { enumerateKeys(t, 20_000) }

// enumerateKeys creates subkeys of one key, and enumerates them in order with a cursor. Their number
// must be a multiple of 10,000, and not of 7.
func enumerateKeys(t *testing.T, total int) {
	t.Helper()
	db := opened(t, formed(t))
	const batch = 10000
	var id registry.KeyID
	update(t, db, func(tx *registry.Tx) (err error) { id, _, err = tx.CreateKey(registry.Root, "Many", nil); return err })
	for n := 0; n < total; n += batch {
		update(t, db, func(tx *registry.Tx) error {
			for i := range batch {
				if _, _, err := tx.CreateKey(id, fmt.Sprintf("key%06d", (n+i)*7%total), nil); err != nil {
					return err
				}
			}
			return nil
		})
	}
	view(t, db, func(tx *registry.Tx) error {
		i := 0
		for k, err := range tx.SubKeys(id) {
			if err != nil {
				return err
			}
			if want := fmt.Sprintf("key%06d", i); k.Name != want {
				return fmt.Errorf("sub-key %d is %s", i, k.Name)
			}
			i++
		}
		if i != total {
			return fmt.Errorf("%d sub-keys", i)
		}
		for i := 0; i < total; i += 100 {
			k, err := tx.SubKeyAfter(id, fmt.Sprintf("KEY%06d", i))
			if want := fmt.Sprintf("key%06d", i+1); err != nil || k.Name != want {
				return fmt.Errorf("after %d: %s: %w", i, k.Name, err)
			}
		}
		return nil
	})
}
