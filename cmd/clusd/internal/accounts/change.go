package accounts

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/cmd/clusd/internal/logging"
	"clusd/msrpc/auth"
)

// Op is the kind of a change, named after its command.
type Op string

// The changes.
const (
	Add    Op = "add"
	Import Op = "import" // like Add, but refuses the name of a removed account
	Passwd Op = "passwd"
	Remove Op = "rm"
)

// Change is a request to change one account.
type Change struct {
	Op      Op
	Account Account // Passwd uses its name and hash, and Remove its name
	By      string  // the user who runs the command, for the audit
}

// Result is the outcome of a change.
type Result struct {
	Name, SID string // as stored
	// Unchanged is set if the account to add exists with the same password and groups. That is no
	// error, so that a script may add an account through each node.
	Unchanged bool
	// Refused is the reason why the request is wrong. Nothing has changed.
	Refused string
	// Unavailable is the reason why the cluster cannot store accounts at present. Nothing has
	// changed.
	Unavailable string
	// Behind names the nodes that are down or partitioned, and may not have the change.
	Behind []string
}

// Database is the part of a clusdb.DB that this package uses.
type Database interface {
	AllKnow(version uint32) bool
	Current(ctx context.Context) error
	Local(fn func(*registry.Tx) error) error
	Patiently(ctx context.Context, fn func() error) error
	Status() (clusdb.Status, error)
	Update(ctx context.Context, who registry.Who, fn func(*registry.Tx) error) error
}

// List returns the cluster's accounts. Without quorum they are those of this node's replica.
func List(ctx context.Context, db Database) (l Listing, err error) {
	_ = db.Current(ctx) // fails without quorum
	err = db.Local(func(tx *registry.Tx) error {
		t, failed := readTable(tx)
		if failed == nil {
			l = t.listing()
		}
		return failed
	})
	return l, err
}

// Apply makes a change and records it in the cluster's history. When it returns, every active node
// checks logons against the new accounts.
func Apply(ctx context.Context, db Database, c *Change) (r Result, err error) {
	update := func(tx *registry.Tx) error {
		if !db.AllKnow(registry.MaintenanceVersion) {
			return clusdb.ErrOldNodes
		}
		t, failed := readTable(tx)
		if failed != nil {
			return failed
		}
		if r, failed = t.apply(c); failed != nil {
			r.Refused = fmt.Sprintf("user %q: %v", c.Account.Name, failed)
		}
		if failed != nil || r.Unchanged {
			return nil
		}
		return errors.Join(t.write(tx), tx.Asked(registry.Root))
	}
	who := logging.AccountChangeBy(c.By, "user "+string(c.Op), c.Describe())
	switch err = db.Patiently(ctx, func() error { return db.Update(ctx, who, update) }); {
	case errors.Is(err, clusdb.ErrOutcomeUnknown):
		return Result{}, fmt.Errorf("%w: repeat the command", err)
	case errors.Is(err, clusdb.ErrOldNodes):
		return Result{Unavailable: "a node runs a version of clusd that cannot read the cluster's accounts"}, nil
	case errors.Is(err, clusdb.ErrNotReady):
		return Result{Unavailable: "this node has no quorum"}, nil
	case err != nil:
		return Result{}, err
	}
	status, _ := db.Status() // the change is done, even if the node is stopping
	for _, n := range status.Copies {
		if !n.Witness && n.Lease.Since == 0 {
			r.Behind = append(r.Behind, n.Name)
		}
	}
	return r, nil
}

// Describe returns the text of the change's audit record.
func (c *Change) Describe() string {
	a := &c.Account
	switch c.Op {
	case Passwd:
		return "password of user " + a.Name + " changed"
	case Remove:
		return "user " + a.Name + " removed"
	case Add, Import:
	}
	return fmt.Sprintf("user %s added, with the groups %s", a.Name, strings.Join(a.Groups, ", "))
}

func (t *table) apply(c *Change) (Result, error) {
	key := auth.FoldName(c.Account.Name)
	old := t.Accounts[key]
	switch {
	case c.Op == Import && slices.Contains(t.Removed, key):
		return Result{}, errors.New("the cluster's account of that name was removed; remove this one with --local")
	case c.Op == Add || c.Op == Import:
		return t.add(key, c.Account)
	case old == nil:
		return Result{}, auth.ErrNoUser
	case c.Op == Passwd:
		old.NTHash = c.Account.NTHash
	case c.Op == Remove:
		delete(t.Accounts, key)
		t.Removed = append(t.Removed[max(0, len(t.Removed)+1-maxRemoved):], key)
	default:
		return Result{}, fmt.Errorf("unknown change %q", c.Op)
	}
	return Result{Name: old.Name, SID: old.SID}, nil
}

func (t *table) add(key string, a Account) (Result, error) {
	if err := (*auth.Account)(&a).Check(); err != nil {
		return Result{}, err
	}
	if old := t.Accounts[key]; old != nil {
		sameGroups := slices.Equal(slices.Sorted(slices.Values(old.Groups)), slices.Sorted(slices.Values(a.Groups)))
		if old.NTHash != a.NTHash || old.Disabled != a.Disabled || !sameGroups {
			return Result{}, fmt.Errorf("%w in the cluster, with another password or other groups", auth.ErrUserExists)
		}
		return Result{Name: old.Name, SID: old.SID, Unchanged: true}, nil
	}
	for _, other := range t.Accounts {
		if other.SID == a.SID {
			return Result{}, fmt.Errorf("its SID %s belongs to the cluster's account %s", a.SID, other.Name)
		}
	}
	t.Accounts[key] = &a
	t.Removed = slices.DeleteFunc(t.Removed, func(name string) bool { return name == key })
	return Result{Name: a.Name, SID: a.SID}, t.checkSize()
}
