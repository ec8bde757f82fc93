package domainjoin

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base32"
	"os"
	"slices"
	"strings"
	"time"

	"clusd/internal/host/directory"
	"clusd/internal/host/kdc"
)

// This file has the rules of the passwords that change by themselves.

const (
	passwordLifetime = 30 * 24 * time.Hour // as on Windows
	maxMissedChanges = 12                  // that a restored cluster makes up for
)

// successor returns the password that follows one by itself. Only the text leads to it, and the
// domain stores only keys. The result has no keys yet.
func (p *password) successor() *password {
	mac := hmac.New(sha256.New, []byte(p.Text))
	mac.Write([]byte("clusd: the next password"))
	text := base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString(mac.Sum(nil))
	half := len(text) / 2
	return &password{Text: text[:half] + "-A1a-" + strings.ToLower(text[half:])}
}

// successors returns the passwords to which the current one may have changed by now, oldest first.
// There are none until it is due. The directory has one of them if this record is from a backup.
func (a *account) successors(now time.Time) (list []*password) {
	if a.Current == nil {
		return nil
	}
	p := a.Current
	for range min(now.Sub(p.Time)/passwordLifetime, maxMissedChanges) {
		if p = p.successor(); !p.is(a.Next) {
			list = append(list, p)
		}
	}
	return list
}

// nextByItself returns the password that an account should get now, or nil. used is the one that
// the domain has just accepted.
func (op *operation) nextByItself(a *account, found *directory.Computer, used *password) *password {
	successors := a.successors(time.Now())
	switch {
	case slices.ContainsFunc(successors, used.is):
		return used
	case len(successors) == 0, found.KeepsPassword, slices.ContainsFunc(op.keyFiles, a.Current.exportedTo):
		return nil
	}
	return successors[0]
}

// exportedTo reports whether a file is a keytab with a key of the password. A name that signs its
// updates with that file would lose its registration with the next password.
func (p *password) exportedTo(file string) bool {
	const maxKeytab = 4 << 20 // bytes, as for the property DnsKeyFile
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() || info.Size() > maxKeytab {
		return false
	}
	data, err := os.ReadFile(file)
	if err != nil {
		return false
	}
	keys, err := kdc.ParseKeytab(data)
	if err != nil {
		return false
	}
	for _, e := range keys.Entries {
		if key := p.Keys[e.Key.KeyType]; key != nil && bytes.Equal(key, e.Key.KeyValue) {
			return true
		}
	}
	return false
}
