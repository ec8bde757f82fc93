package auth

import "fmt"

// NewAccount returns an account that is not stored in a users file. It has a new random SID.
func NewAccount(name, password string, groups []string) (*Account, error) {
	if err := checkPassword(password); err != nil {
		return nil, err
	}
	f := newUsersFile()
	a := &Account{Name: name, NTHash: ntHash(password), SID: fmt.Sprintf("%s-%d", f.MachineSID, f.newRID()), Groups: groups}
	if err := a.Check(); err != nil {
		return nil, fmt.Errorf("user %q: %w", name, err)
	}
	return a, nil
}

// Check validates the account's name, SID and groups by the rules of a users file.
func (a *Account) Check() error {
	if !sidPattern.MatchString(a.SID) {
		return fmt.Errorf("%q is not a SID", a.SID)
	}
	return (&userEntry{Name: a.Name, NTHash: hashText(""), Groups: a.Groups}).check()
}

// FoldName returns the key under which a user name is found, which ignores case.
func FoldName(name string) string { return foldName(name) }
