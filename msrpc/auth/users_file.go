package auth

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"clusd/internal/host/atomicfile"
	"clusd/internal/text/usertext"
)

const (
	usersVersion  = 1
	maxUsersFile  = 4 << 20
	maxUserGroups = 64
	firstRID      = 1000
	lockTimeout   = 5 * time.Second
	lockInterval  = 10 * time.Millisecond
)

// usersFile is the JSON of the file. Unknown keys are refused.
type usersFile struct {
	Version    int         `json:"version"`
	MachineSID string      `json:"machine_sid"` // S-1-5-21-a-b-c
	NextRID    uint32      `json:"next_rid"`    // greater than every RID assigned so far
	Users      []userEntry `json:"users"`
}

type userEntry struct {
	Name     string   `json:"name"`
	RID      uint32   `json:"rid"`
	NTHash   string   `json:"nt_hash"` // 32 hexadecimal digits
	Groups   []string `json:"groups"`  // SIDs
	Disabled bool     `json:"disabled,omitempty"`
}

var (
	sidPattern     = regexp.MustCompile(`^S-1-(0|[1-9][0-9]{0,14})(-(0|[1-9][0-9]{0,9})){1,15}$`)
	machinePattern = regexp.MustCompile(`^S-1-5-21(-(0|[1-9][0-9]{0,9})){3}$`)
)

func newUsersFile() *usersFile {
	var b [12]byte
	rand.Read(b[:])
	sid := fmt.Sprintf("S-1-5-21-%d-%d-%d", binary.LittleEndian.Uint32(b[:]),
		binary.LittleEndian.Uint32(b[4:]), binary.LittleEndian.Uint32(b[8:]))
	return &usersFile{Version: usersVersion, MachineSID: sid, NextRID: firstRID, Users: []userEntry{}}
}

// newRID picks the RID of a new account at random from 2^30 values. A counter would not be unique:
// nodes have copies and backups of one file, and each copy would continue from the same number.
func (f *usersFile) newRID() uint32 {
	var b [4]byte
	rand.Read(b[:])
	rid := firstRID + binary.LittleEndian.Uint32(b[:])>>2
	for slices.ContainsFunc(f.Users, func(u userEntry) bool { return u.RID == rid }) {
		rid++
	}
	f.NextRID = max(f.NextRID, rid+1)
	return rid
}

func (f *usersFile) find(name string) (*userEntry, error) {
	for i := range f.Users {
		if foldName(f.Users[i].Name) == foldName(name) {
			return &f.Users[i], nil
		}
	}
	return nil, fmt.Errorf("user %q: %w", name, ErrNoUser)
}

// accounts validates the file and returns its accounts by case-folded name.
func (f *usersFile) accounts() (map[string]*Account, error) {
	if f.Version != usersVersion {
		return nil, fmt.Errorf("version is %d, but only version %d is supported", f.Version, usersVersion)
	}
	if !machinePattern.MatchString(f.MachineSID) {
		return nil, fmt.Errorf("machine_sid %q is not of the form S-1-5-21-a-b-c", f.MachineSID)
	}
	accounts := make(map[string]*Account, len(f.Users))
	rids := make(map[uint32]bool, len(f.Users))
	for i := range f.Users {
		u := &f.Users[i]
		if err := u.check(); err != nil {
			return nil, fmt.Errorf("user %q: %w", u.Name, err)
		}
		if rids[u.RID] || u.RID < firstRID || u.RID >= f.NextRID {
			return nil, fmt.Errorf("user %q: rid %d is taken or not in [%d, next_rid)", u.Name, u.RID, firstRID)
		}
		rids[u.RID] = true
		a := &Account{Name: u.Name, SID: fmt.Sprintf("%s-%d", f.MachineSID, u.RID), Groups: u.Groups, Disabled: u.Disabled}
		if _, err := hex.Decode(a.NTHash[:], []byte(u.NTHash)); err != nil {
			return nil, fmt.Errorf("user %q: nt_hash: %w", u.Name, err)
		}
		key := foldName(u.Name)
		if accounts[key] != nil {
			return nil, fmt.Errorf("user %q is listed twice", u.Name)
		}
		accounts[key] = a
	}
	return accounts, nil
}

func (u *userEntry) check() error {
	if err := checkName(u.Name); err != nil {
		return err
	}
	if len(u.NTHash) != 32 {
		return errors.New("nt_hash needs 32 hexadecimal digits")
	}
	if len(u.Groups) > maxUserGroups {
		return fmt.Errorf("more than %d groups", maxUserGroups)
	}
	for _, g := range u.Groups {
		if !sidPattern.MatchString(g) {
			return fmt.Errorf("group %q is not a SID such as %s", g, SIDAdministrators)
		}
	}
	return nil
}

// checkName applies Windows' rules for account names, but allows 64 characters instead of 20.
func checkName(name string) error {
	switch {
	case name == "" || utf8.RuneCountInString(name) > 64:
		return errors.New("user names must have 1 to 64 characters")
	case !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) || strings.ContainsAny(name, `"/\[]:;|=,+*?<>@`):
		return errors.New(`user names must not contain control characters or any of "/\[]:;|=,+*?<>@`)
	case strings.TrimSpace(name) != name || strings.HasSuffix(name, "."):
		return errors.New("user names must not begin or end with a space or end with a dot")
	}
	return nil
}

func checkPassword(password string) error {
	if n := len(utf16.Encode([]rune(password))); n == 0 || n > maxName || !utf8.ValidString(password) {
		return fmt.Errorf("passwords must have 1 to %d characters", maxName)
	}
	return nil
}

// foldName returns the case-insensitive key of a user name.
func foldName(name string) string { return strings.Map(upperRune, name) }

func parseUsers(data []byte) (*usersFile, error) {
	text, err := usertext.Decode(data)
	if err != nil {
		return nil, err
	}
	data = []byte(text)
	dec := json.NewDecoder(bytes.NewReader(data))
	dec.DisallowUnknownFields()
	var f usersFile
	if err = dec.Decode(&f); err != nil {
		return nil, fmt.Errorf("line %d: %w", lineAt(data, err, dec.InputOffset()), err)
	}
	if _, err = dec.Token(); !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("line %d: unexpected text after the JSON object", lineAt(data, nil, dec.InputOffset()))
	}
	return &f, nil
}

func lineAt(data []byte, err error, offset int64) int {
	var syntax *json.SyntaxError
	var kind *json.UnmarshalTypeError
	if errors.As(err, &syntax) {
		offset = syntax.Offset
	} else if errors.As(err, &kind) {
		offset = kind.Offset
	}
	return 1 + bytes.Count(data[:min(offset, int64(len(data)))], []byte("\n"))
}

// readUsers reads and parses the file, after checking its owner and mode.
func readUsers(path string) (*usersFile, fileStamp, error) {
	data, stamp, err := readPrivate("users file", path, maxUsersFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, stamp, fmt.Errorf("users file %s does not exist, add a user to create it: %w", path, fs.ErrNotExist)
	}
	if err != nil {
		return nil, stamp, err
	}
	f, err := parseUsers(data)
	if err != nil {
		return nil, stamp, fmt.Errorf("users file %s is damaged, restore a good copy: %w", path, err)
	}
	return f, stamp, nil
}

// writeUsers replaces the file atomically: after a crash, either the old or the new version exists.
// The caller holds the writers' lock.
func writeUsers(path string, f *usersFile) error {
	data, err := json.MarshalIndent(f, "", "  ")
	if err != nil {
		return fmt.Errorf("users file %s: %w", path, err)
	}
	if err = atomicfile.Write(path, append(data, '\n'), 0o600); err != nil {
		return fmt.Errorf("users file: %w", err)
	}
	return nil
}
