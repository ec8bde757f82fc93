package accounts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/sd"
	"clusd/internal/api/names"
	"clusd/internal/api/reason"
	"clusd/msrpc/auth"
	"clusd/opnums/win32"
)

// Op is the kind of a change, named after its command.
type Op string

// The changes.
const (
	Add    Op = "add"
	Import Op = "import" // like Add, but refuses the name of a removed account
	Passwd Op = "passwd"
	Remove Op = "rm"

	AddReader Op = "add --read-only" // like Add, with an entry in the access list
	Disable   Op = "disable"
	Enable    Op = "enable"
)

// Change is a request to change one account.
type Change struct {
	Op      Op
	Account Account // Passwd uses its name and hash, and Remove, Disable and Enable its name
	By      string  // the user who runs the command, for the audit
}

// Result is the outcome of a change.
type Result struct {
	Name, SID string // as stored
	// Unchanged is set if the account was as requested already. That is no error, so that a script
	// may add an account through each node.
	Unchanged bool
	// Refused is the reason why the request is wrong. Nothing has changed.
	Refused string
	// Unavailable is the reason why the cluster cannot store accounts at present. Nothing has
	// changed.
	Unavailable string
	// Behind names the nodes that are down or partitioned, and may not have the change.
	Behind []string
	// Revoked names the API tokens that the change has ended.
	Revoked []string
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
	err = db.Local(func(tx *registry.Tx) (failed error) {
		l, failed = Read(tx)
		return failed
	})
	return l, err
}

// Apply makes a change and records it in the cluster's history. When it returns, every active node
// checks logons against the new accounts.
func Apply(ctx context.Context, db Database, c *Change) (r Result, err error) {
	update := func(tx *registry.Tx) (failed error) {
		if !db.AllKnow(registry.MaintenanceVersion) {
			return clusdb.ErrOldNodes
		}
		r, failed = c.Write(tx)
		return failed
	}
	who := registry.Who{User: c.By, Call: "user " + string(c.Op)}.WithAction(c.Describe())
	switch err = db.Patiently(ctx, func() error { return db.Update(ctx, who, update) }); {
	case errors.Is(err, clusdb.ErrOutcomeUnknown):
		return Result{}, fmt.Errorf("%w: repeat the command", err)
	case errors.Is(err, clusdb.ErrOldNodes):
		return Result{Unavailable: "a node runs a version of clusd that cannot read the cluster's accounts"}, nil
	case errors.Is(err, clusdb.ErrNotReady):
		return Result{Unavailable: "this node has no quorum"}, nil
	case reason.Of(err) != nil:
		return Result{Refused: err.Error()}, nil
	case err != nil:
		return Result{}, err
	}
	r.Behind = Behind(db)
	return r, nil
}

// Behind names the nodes that are down or partitioned, and may lack the latest change. It leaves
// out evicted nodes, which never serve again.
func Behind(db Database) (nodes []string) {
	status, _ := db.Status() // the change is done, even if the node is stopping
	for _, n := range status.Copies {
		if !n.Witness && !n.Leaving && n.Lease.Since == 0 {
			nodes = append(nodes, n.Name)
		}
	}
	return nodes
}

// Write makes the change in tx. A change that ends the account's logons also revokes its API tokens.
// A refusal is a *reason.Error.
func (c *Change) Write(tx *registry.Tx) (Result, error) {
	t, err := readTable(tx)
	if err != nil {
		return Result{}, err
	}
	r, err := t.apply(c)
	if err != nil {
		return Result{}, refusal(c.Account.Name, err)
	}
	if r.Unchanged && c.Op != AddReader {
		return r, nil
	}
	switch c.Op {
	case AddReader:
		var granted bool
		granted, err = grantRead(tx, t.Accounts[auth.FoldName(r.Name)])
		r.Unchanged = r.Unchanged && !granted
	case Passwd, Disable:
		r.Revoked, err = revokeTokensOf(tx, r.SID)
	case Remove:
		r.Revoked, err = revokeTokensOf(tx, r.SID)
		err = errors.Join(err, dropRead(tx, r.SID))
	case Add, Import, Enable:
	}
	if err != nil || r.Unchanged {
		return r, err
	}
	return r, errors.Join(t.write(tx), tx.Asked(registry.Root))
}

func refusal(user string, cause error) error {
	status := win32.ErrInvalidParameter
	switch {
	case errors.Is(cause, auth.ErrNoUser):
		status = win32.ErrFileNotFound
	case errors.Is(cause, auth.ErrUserExists):
		status = win32.ErrAlreadyExists
	}
	return reason.Errorf(status, "user %.80q: %v", user, cause)
}

// New returns the account of a change that adds it. It has a new SID.
func New(name, password string, groups []string) (Account, error) {
	a, err := WithPassword(name, password)
	if err != nil {
		return Account{}, err
	}
	a.Groups = groups
	if err = cmp.Or((*auth.Account)(&a).Check(), names.Check(name)); err != nil {
		return Account{}, refusal(name, err)
	}
	if _, notSID := sd.ParseSID(name); notSID == nil { // granting it access would grant that SID
		return Account{}, refusal(name, errors.New("user names must not be SIDs"))
	}
	return a, nil
}

// WithPassword returns the account of a change that sets its password.
func WithPassword(name, password string) (Account, error) {
	a, err := auth.NewAccount(name, password, nil)
	if err != nil {
		return Account{}, reason.Errorf(win32.ErrInvalidParameter, "%.400s", err.Error())
	}
	return Account(*a), nil
}

// Describe returns the text of the change's audit record.
func (c *Change) Describe() string {
	a := &c.Account
	switch c.Op {
	case Passwd:
		return "password of user " + a.Name + " changed"
	case Remove:
		return "user " + a.Name + " removed"
	case Disable, Enable:
		return "user " + a.Name + " " + string(c.Op) + "d"
	case AddReader:
		return "user " + a.Name + " added, with read access"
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
	case c.Op == Add || c.Op == AddReader || c.Op == Import:
		return t.add(key, c.Account)
	case old == nil:
		return Result{}, auth.ErrNoUser
	case c.Op == Passwd && old.NTHash == c.Account.NTHash, c.Op == Disable && old.Disabled, c.Op == Enable && !old.Disabled:
		return Result{Name: old.Name, SID: old.SID, Unchanged: true}, nil
	case c.Op == Disable || c.Op == Enable:
		old.Disabled = c.Op == Disable
	case c.Op == Passwd:
		old.NTHash = c.Account.NTHash
	case c.Op == Remove:
		delete(t.Accounts, key)
		t.Removed = append(t.Removed[max(0, len(t.Removed)+1-maxRemoved):], key)
		t.RemovedSIDs = append(t.RemovedSIDs[max(0, len(t.RemovedSIDs)+1-maxRemoved):], old.SID)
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
