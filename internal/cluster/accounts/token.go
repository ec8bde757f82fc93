package accounts

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/internal/api/access"
	"clusd/internal/api/reason"
	"clusd/internal/api/walltime"
	"clusd/opnums/win32"
)

// An API token is a hidden record that is named after the SHA-256 hash of its secret. The secret has
// 130 random bits, so it needs neither a salt nor a slow hash.
const (
	secretPrefix = "clusd_" // lets scanners recognize a leaked secret
	tokenRecords = registry.HiddenAPITokens + `hash\`

	// tokensChanged is rewritten with every token. A scan adds no precondition, so concurrent
	// updates conflict on this record instead.
	tokensChanged = registry.HiddenAPITokens + "changed"

	maxTokens = 256 // in the cluster
)

// storedToken is the record of an API token.
type storedToken struct {
	Name      string    `json:"name"`
	Account   string    `json:"account"`
	SID       string    `json:"sid"`
	Full      bool      `json:"full,omitempty"`
	Created   time.Time `json:"created"`
	CreatedBy string    `json:"createdBy"`
	Expires   time.Time `json:"expires"`

	record string
}

// expired also holds for a token from a clock that was ahead, which would outlast its lifetime.
func (t *storedToken) expired(now time.Time) bool {
	return !now.Before(t.Expires) || walltime.Postdated(t.Created, now)
}

func (t *storedToken) describe(now time.Time) access.Token {
	level := access.Read
	if t.Full {
		level = access.All
	}
	return access.Token{
		Name: t.Name, Account: t.Account, Access: level,
		Created: t.Created, CreatedBy: t.CreatedBy, Expires: t.Expires, Expired: t.expired(now),
	}
}

func tokenRecord(secret string) string {
	return fmt.Sprintf("%s%x", tokenRecords, sha256.Sum256([]byte(secret)))
}

func decodeToken(record string, data []byte) (storedToken, error) {
	t := storedToken{record: record}
	if err := json.Unmarshal(data, &t); err != nil {
		return t, fmt.Errorf("read an API token: %w: %w", clusdb.ErrDamaged, err)
	}
	return t, nil
}

// readTokens returns all tokens in order of their names.
func readTokens(tx *registry.Tx) (all []storedToken, err error) {
	if _, err = TokensRevision(tx); err != nil {
		return nil, err
	}
	err = tx.EachHidden(tokenRecords, func(record string, data []byte) error {
		t, failed := decodeToken(record, data)
		all = append(all, t)
		return failed
	})
	slices.SortFunc(all, func(a, b storedToken) int { return cmp.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)) })
	return all, err
}

// writeToken stores a record, or deletes it if data is nil.
func writeToken(tx *registry.Tx, record string, data []byte) error {
	return errors.Join(tx.SetHidden(record, data), tx.SetHidden(tokensChanged, []byte(rand.Text())))
}

// TokensRevision returns a value that changes whenever a token is created or deleted.
func TokensRevision(tx *registry.Tx) ([]byte, error) { return tx.Hidden(tokensChanged) }

// Tokens returns the API tokens in order of their names.
func Tokens(tx *registry.Tx, now time.Time) ([]access.Token, error) {
	all, err := readTokens(tx)
	list := make([]access.Token, len(all))
	for i := range all {
		list[i] = all[i].describe(now)
	}
	return list, err
}

// CreateToken stores a token for an account that tx has read, and returns it with its secret. The
// request must be valid.
func CreateToken(tx *registry.Tx, r *access.NewToken, a *Account, by string, now time.Time) (access.Token, error) {
	if err := makeRoom(tx, r.Name, now); err != nil {
		return access.Token{}, err
	}
	now = now.UTC().Truncate(time.Second)
	t := storedToken{
		Name: r.Name, Account: a.Name, SID: a.SID, Full: r.Access == access.All,
		Created: now, CreatedBy: by, Expires: now.Add(time.Duration(r.LifetimeSeconds) * time.Second),
	}
	data, err := json.Marshal(t)
	if err != nil {
		return access.Token{}, err
	}
	created := t.describe(now)
	created.Secret = secretPrefix + rand.Text()
	tx.Requires(registry.SecretsVersion)
	return created, errors.Join(writeToken(tx, tokenRecord(created.Secret), data), tx.Asked(registry.Root))
}

// makeRoom frees a name and a place. An expired token stays until either is needed, so that its user
// learns why it fails.
func makeRoom(tx *registry.Tx, name string, now time.Time) error {
	all, err := readTokens(tx)
	if err != nil {
		return err
	}
	if i := indexOfToken(all, name); i >= 0 {
		if !all[i].expired(now) {
			return reason.Errorf(win32.ErrAlreadyExists, "token %q exists already: revoke it, or choose another name", all[i].Name)
		}
		return writeToken(tx, all[i].record, nil)
	}
	if len(all) < maxTokens {
		return nil
	}
	oldest := slices.MinFunc(all, func(a, b storedToken) int { return a.Expires.Compare(b.Expires) })
	if !oldest.expired(now) {
		return reason.Errorf(win32.ErrNoSystemResources, "the cluster has its maximum of %d tokens: revoke one", maxTokens)
	}
	return writeToken(tx, oldest.record, nil)
}

func indexOfToken(all []storedToken, name string) int {
	return slices.IndexFunc(all, func(t storedToken) bool { return strings.EqualFold(t.Name, name) })
}

// RevokeToken deletes the token with a name.
func RevokeToken(tx *registry.Tx, name string) error {
	all, err := readTokens(tx)
	if err != nil {
		return err
	}
	i := indexOfToken(all, name)
	if i < 0 {
		return reason.Errorf(win32.ErrFileNotFound, "there is no token %.80q", HideSecret(name))
	}
	return errors.Join(writeToken(tx, all[i].record, nil), tx.Asked(registry.Root))
}

// HideSecret returns the name of a token for a message. It hides a secret that a user has given in
// place of the name.
func HideSecret(name string) string { return secretPattern.ReplaceAllString(name, secretPrefix+"...") }

var secretPattern = regexp.MustCompile(secretPrefix + `[A-Z2-7]{26,}`)

// revokeTokensOf deletes the tokens of an account, and returns their names.
func revokeTokensOf(tx *registry.Tx, sid string) (names []string, err error) {
	all, err := readTokens(tx)
	if err != nil {
		return nil, err
	}
	for i := range all {
		if all[i].SID != sid {
			continue
		}
		if err = writeToken(tx, all[i].record, nil); err != nil {
			return nil, err
		}
		names = append(names, all[i].Name)
	}
	return names, nil
}
