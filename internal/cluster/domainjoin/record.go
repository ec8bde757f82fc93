// Package domainjoin makes a cluster a member of Active Directory. It keeps the computer accounts
// of the cluster and of its network names, with their passwords in one encrypted record.
//
// Nothing that starts or moves a group waits for this package, and a logon with a ticket needs only
// the node's replica. DESIGN.md explains who owns an account, and how a password survives a crash.
package domainjoin

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/domain"
	"clusd/internal/host/kdc"
)

// Limits on the record.
const (
	maxNames        = 250
	maxOldPasswords = 4

	// oldPasswordLifetime is how long a replaced password decrypts tickets. They last 10 hours by
	// default.
	oldPasswordLifetime = 24 * time.Hour
)

// record is the membership. It exists from the moment that a join begins.
type record struct {
	Realm     string // the domain's DNS name in upper case
	NetBIOS   string
	SID       string
	Container string // for new accounts
	DefaultOU bool   // Container is the domain's default for computers
	Cluster   *account
	Names     []*account
}

// account is a computer account of the cluster.
type account struct {
	Name     string // in upper case, without the $
	Resource string // the ID of its network name; "" for the cluster's account
	Host     string // its name in DNS
	GUID     string // "" until the directory has it
	Prepared bool   // an administrator has created it, so it is never deleted
	Services []string
	Blocked  uint32 // domain.StatusRefused or domain.StatusDeleted, or 0

	Current *password
	Next    *password   // the directory has either this or Current
	Given   *password   // a client says that the directory has this one
	Old     []*password // newest first
}

// password is a password with its keys, whose derivation is slow.
type password struct {
	Text string
	Keys kdc.Keys
	Time time.Time // when it became Current, or one of Old
}

func newPassword(name, realm, text string) (*password, error) {
	keys, err := kdc.ComputerKeys(name, realm, text)
	return &password{Text: text, Keys: keys}, err
}

// withKeys returns p, or a copy with the keys that it lacks.
func (p *password) withKeys(name, realm string) (*password, error) {
	if p.Keys != nil {
		return p, nil
	}
	return newPassword(name, realm, p.Text)
}

// randomText returns 260 random bits, in all four classes of characters that a policy may demand.
func randomText() string { return rand.Text() + "-a1-" + strings.ToLower(rand.Text()) }

func (p *password) is(other *password) bool { return p != nil && other != nil && p.Text == other.Text }

// present returns the passwords that are not nil.
func present(list ...*password) []*password {
	return slices.DeleteFunc(list, func(p *password) bool { return p == nil })
}

// own returns the passwords that the cluster has made and that may be in use, likeliest first.
func (a *account) own(now time.Time) []*password {
	list := present(a.Current, a.Next)
	for _, p := range a.Old {
		if now.Sub(p.Time) < oldPasswordLifetime {
			list = append(list, p)
		}
	}
	return list
}

// candidates returns the passwords with which to log on, in order.
func (a *account) candidates(now time.Time) []*password {
	if a.Given != nil && a.Resource != "" { // the cluster's own account must survive a wrong one
		return present(a.Given)
	}
	return slices.Concat(present(a.Given), a.own(now), a.successors(now))
}

// promote makes Next the current password.
func (a *account) promote(now time.Time) {
	if a.Current != nil {
		a.Current.Time = now
		a.Old = slices.Insert(a.Old, 0, a.Current)
		a.Old = a.Old[:min(len(a.Old), maxOldPasswords)]
	}
	a.Current = a.Next
	a.Current.Time = now
	a.Next, a.Given = nil, nil
	a.Blocked = 0
}

func (a *account) state() string {
	switch {
	case a.Blocked == domain.StatusDeleted:
		return domain.Deleted
	case a.Blocked == domain.StatusRefused:
		return domain.Refused
	case a.Current == nil || a.Next != nil || a.Given != nil:
		return domain.Changing
	}
	return domain.Ready
}

// joined reports whether a join has finished. r may be nil.
func (r *record) joined() bool { return r != nil && r.Cluster.Current != nil }

func (r *record) dnsName() string { return strings.ToLower(r.Realm) }

func (r *record) accounts() []*account { return append([]*account{r.Cluster}, r.Names...) }

// account returns the account name$, or nil.
func (r *record) account(name string) *account {
	for _, a := range r.accounts() {
		if strings.EqualFold(a.Name, name) {
			return a
		}
	}
	return nil
}

// read returns the record, or nil.
func read(tx *registry.Tx) (*record, error) {
	data, err := tx.Sealed(schema.DomainRecord)
	if err != nil || data == nil {
		return nil, err
	}
	r := new(record)
	if json.Unmarshal(data, r) != nil || r.Cluster == nil { // the error could quote a password
		return nil, errors.New("the record of the domain is malformed")
	}
	return r, nil
}

// write stores the record, unless the database has the same. Encryption would make it look new.
func (r *record) write(tx *registry.Tx) error {
	if len(r.Names) > maxNames {
		return fmt.Errorf("at most %d network names can have accounts: set ADAware to 0 on the others", maxNames)
	}
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	stored, err := tx.Sealed(schema.DomainRecord)
	if err != nil || bytes.Equal(stored, data) {
		return err
	}
	tx.Requires(registry.RoutineVersion)
	return tx.SetSealed(schema.DomainRecord, data)
}

// Joined reports whether the cluster is a member of a domain.
func Joined(tx *registry.Tx) (bool, error) {
	r, err := read(tx)
	return r.joined(), err
}

// resourceID returns the ID of an account's network name, or "" if the cluster has none for itself.
func (a *account) resourceID(tx *registry.Tx) (string, error) {
	if a.Resource != "" {
		return a.Resource, nil
	}
	return tx.String(registry.Root, schema.ValNameResource)
}

// parametersOf returns the key with the private properties of a resource, or 0 if that is gone.
func parametersOf(tx *registry.Tx, id string) (registry.KeyID, error) {
	key, err := tx.OpenKey(registry.Root, schema.KeyResources+`\`+id+`\`+schema.KeyParameters)
	if errors.Is(err, registry.ErrNotFound) {
		return 0, nil
	}
	return key, err
}

// show stores the state of an account in its network name, and the texts that are not empty.
func (a *account) show(tx *registry.Tx, guid, controller string) error {
	id, err := a.resourceID(tx)
	if err != nil || id == "" {
		return err
	}
	key, err := parametersOf(tx, id)
	if err != nil || key == 0 {
		return err
	}
	if guid != "" {
		err = tx.SetString(key, schema.ValAccountGUID, guid)
	}
	if controller != "" {
		err = errors.Join(err, tx.SetString(key, schema.ValAccountController, controller))
	}
	return errors.Join(err, tx.SetDWord(key, schema.ValAccountStatus, a.Blocked))
}

// hide removes what show has stored.
func (a *account) hide(tx *registry.Tx) error {
	id, err := a.resourceID(tx)
	if err != nil || id == "" {
		return err
	}
	return schema.ForgetAccount(tx, id)
}
