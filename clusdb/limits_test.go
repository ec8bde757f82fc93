package clusdb

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
)

func update(tb testing.TB, db *DB, fn func(tx *Tx) error) {
	tb.Helper()
	if err := db.Update(context.Background(), Who{}, fn); err != nil {
		tb.Fatal(err)
	}
}

func view(tb testing.TB, db *DB, fn func(tx *Tx) error) {
	tb.Helper()
	if err := db.View(context.Background(), fn); err != nil {
		tb.Fatal(err)
	}
}

func TestDepth(t *testing.T) {
	long(t)
	db := opened(t, formed(t))
	name := strings.Repeat("n", MaxKeyName)
	id := Root
	for range 4 { // in pieces, so that one command stays within its bounds
		update(t, db, func(tx *Tx) (err error) {
			id, _, err = tx.CreateKey(id, strings.TrimSuffix(strings.Repeat(name+`\`, MaxDepth/4), `\`), nil)
			return err
		})
	}
	err := db.Update(context.Background(), Who{}, func(tx *Tx) error {
		_, _, err := tx.CreateKey(id, "one too deep", nil)
		return err
	})
	if !errors.Is(err, ErrTooDeep) {
		t.Errorf("key at depth %d: %v", MaxDepth+1, err)
	}
	view(t, db, func(tx *Tx) error {
		path, err := tx.Path(id)
		if err == nil && len(path) != MaxDepth*(MaxKeyName+1)-1 {
			err = fmt.Errorf("path of %d octets", len(path))
		}
		if err != nil {
			return err
		}
		found, err := tx.OpenKey(Root, strings.ToUpper(path))
		if err == nil && found != id {
			err = fmt.Errorf("found %d, want %d", found, id)
		}
		return err
	})
}

func TestValueSize(t *testing.T) {
	long(t)
	db := opened(t, formed(t))
	for _, n := range []int{MaxValueSize, headDataSize + 1, headDataSize, 0, MaxValueSize - 1, 3} {
		data := bytes.Repeat([]byte{byte(n % 251)}, n)
		update(t, db, func(tx *Tx) error { return tx.SetValue(Root, "Data", TypeBinary, data) })
		view(t, db, func(tx *Tx) error {
			v, err := tx.Value(Root, "data")
			if err == nil && !bytes.Equal(v.Data, data) {
				err = fmt.Errorf("%d octets come back as %d", n, len(v.Data))
			}
			return err
		})
	}
	tooLarge := func(what string, fn func(tx *Tx) error) {
		t.Helper()
		if err := db.Update(context.Background(), Who{}, fn); !errors.Is(err, ErrTooLarge) {
			t.Errorf("%s: %v", what, err)
		}
	}
	tooLarge("value", func(tx *Tx) error { return tx.SetValue(Root, "Data", TypeBinary, make([]byte, MaxValueSize+1)) })
	tooLarge("command", func(tx *Tx) error {
		for i := range 5 {
			if err := tx.SetValue(Root, fmt.Sprint("Data", i), TypeBinary, make([]byte, MaxValueSize)); err != nil {
				return err
			}
		}
		return nil
	})
	tooLarge("operations", func(tx *Tx) error {
		for range MaxCommandOps + 1 {
			if err := tx.SetDWord(Root, "Data", 1); err != nil {
				return err
			}
		}
		return nil
	})
	name := strings.Repeat("a", MaxValueName)
	tooLarge("long names", func(tx *Tx) error { // 16 KB each become 80 KB
		for i := range 250 {
			if err := tx.SetDWord(Root, fmt.Sprint(i, "-", name)[:MaxValueName], 1); err != nil {
				return err
			}
		}
		return nil
	})
	update(t, db, func(tx *Tx) error { return tx.SetDWord(Root, name, 1) })
	view(t, db, func(tx *Tx) error {
		v, err := tx.DWord(Root, strings.ToUpper(name), 0)
		if err == nil && v != 1 {
			err = errors.New("value with a long name is lost")
		}
		return err
	})
}

// TestManyValues: a key with as many values as one may have can be deleted by one command.
func TestManyValues(t *testing.T) {
	long(t)
	db := opened(t, formed(t))
	var id KeyID
	update(t, db, func(tx *Tx) (err error) { id, _, err = tx.CreateKey(Root, "Many", nil); return err })
	for n := 0; n < maxValues; n += 8192 {
		update(t, db, func(tx *Tx) error {
			for i := range 8192 {
				if err := tx.SetDWord(id, fmt.Sprint("v", n+i), 0); err != nil {
					return err
				}
			}
			return nil
		})
	}
	err := db.Update(context.Background(), Who{}, func(tx *Tx) error { return tx.SetDWord(id, "one more", 0) })
	if !errors.Is(err, ErrTooLarge) {
		t.Errorf("value %d: %v", maxValues+1, err)
	}
	update(t, db, func(tx *Tx) error { return tx.DeleteKey(Root, "Many") })
	view(t, db, func(tx *Tx) error {
		for _, space := range []byte{spaceInfo, spaceOrder, spaceValue, spaceRest, spaceChild} {
			err := tx.snapshot().page(space, uint64(id), nil, 1, false, func(suffix, _ []byte) error {
				return fmt.Errorf("record %c %x is left", space, suffix)
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// TestManyKeys: 100,000 keys under one key, enumerated in order with a cursor.
func TestManyKeys(t *testing.T) {
	long(t)
	db := opened(t, formed(t))
	const batch = 10000
	total := count(2*batch, 10*batch, 10*batch)
	var id KeyID
	update(t, db, func(tx *Tx) (err error) { id, _, err = tx.CreateKey(Root, "Many", nil); return err })
	for n := 0; n < total; n += batch {
		update(t, db, func(tx *Tx) error {
			for i := range batch {
				if _, _, err := tx.CreateKey(id, fmt.Sprintf("key%06d", (n+i)*7%total), nil); err != nil {
					return err
				}
			}
			return nil
		})
	}
	view(t, db, func(tx *Tx) error {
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
