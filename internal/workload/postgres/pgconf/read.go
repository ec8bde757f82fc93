package pgconf

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgdata"
)

// This file reads the configuration files as PostgreSQL does.

// The files of a data directory that an administrator edits.
const (
	MainFile    = "postgresql.conf"
	AlteredFile = "postgresql.auto.conf" // ALTER SYSTEM writes it
	AccessFile  = "pg_hba.conf"
)

const (
	maxIncludeDepth = 10 // as in PostgreSQL

	letters    = `A-Za-z_\x{80}-\x{10FFFF}`
	identifier = `[` + letters + `][0-9` + letters + `]*`
	bareWord   = `[` + letters + `][-.:/0-9` + letters + `]*`
	numeral    = `[-+]?(?:(?:0x[0-9a-fA-F]+|\d+)[a-zA-Z]*|\d*\.\d*(?:[Ee][-+]?\d+)?)`
)

var (
	leadingWord   = regexp.MustCompile(`^` + bareWord)
	settingName   = regexp.MustCompile(`^` + identifier + `(\.` + identifier + `)?$`)
	settingValue  = regexp.MustCompile(`^[ \t\r]*=?[ \t\r]*(?:'((?:[^'\\]|\\.|'')*)'|(` + bareWord + `|` + numeral + `))[ \t\r]*(?:#.*)?$`)
	settingEscape = regexp.MustCompile(`''|\\[0-7]{1,3}|\\.`)
)

// ParseLine parses a line of a configuration file. The setting is zero for a comment.
func ParseLine(line string) (s postgres.Setting, ok bool) {
	if line = strings.Trim(line, " \t\r\n"); line == "" || line[0] == '#' {
		return s, true
	}
	name := leadingWord.FindString(line)
	value := settingValue.FindStringSubmatch(line[len(name):])
	// PostgreSQL takes a word with one dot for a name, and never for a value.
	if value == nil || !settingName.MatchString(name) || strings.Contains(value[2], ".") && settingName.MatchString(value[2]) {
		return s, false
	}
	return postgres.Setting{Name: strings.ToLower(name), Value: settingEscape.ReplaceAllStringFunc(value[1], unescapeSetting) + value[2]}, true
}

func unescapeSetting(escape string) string {
	if n, err := strconv.ParseUint(escape[1:], 8, 16); err == nil {
		return string([]byte{byte(n)})
	}
	if at := strings.IndexByte("bfnrt", escape[1]); at >= 0 {
		return "\b\f\n\r\t"[at : at+1]
	}
	return escape[1:]
}

// ReadAsOwner reads a file that the configuration names. It may be outside the directory.
func ReadAsOwner(d pgdata.Directory, path string) (string, error) {
	if _, err := os.Stat(path); err != nil {
		return "", err
	}
	if name, inside := strings.CutPrefix(path, d.Path()+"/"); inside && ownerHas(d, path) {
		if text, err := d.Read(name); err == nil {
			return text, nil
		}
	}
	return d.Owner().Query("/usr/bin/head", "-c", strconv.Itoa(pgdata.MaxFileSize), path)
}

// ownerHas reports whether a file belongs to the directory's owner, who may read it.
func ownerHas(d pgdata.Directory, path string) bool {
	var info unix.Stat_t
	return unix.Stat(path, &info) == nil && info.Uid == d.Owner().Uid && info.Mode&unix.S_IRUSR != 0
}

// Absolute resolves a path that a file in dir names.
func Absolute(dir, path string) string {
	if filepath.IsAbs(path) {
		return filepath.Clean(path)
	}
	return filepath.Join(dir, path)
}

// Read returns the settings of a file and of those that it includes, but for clusd's own.
// It stops at the first error.
func Read(d pgdata.Directory, path string, depth int) (settings []postgres.Setting, err error) {
	switch {
	case path == filepath.Join(d.Path(), OwnFile):
		return nil, nil
	case depth > maxIncludeDepth:
		return nil, fmt.Errorf("%s includes itself, or is nested too deeply", path)
	}
	text, err := ReadAsOwner(d, path)
	if err != nil {
		return nil, err
	}
	for i, line := range strings.Split(text, "\n") {
		s, ok := ParseLine(line)
		if !ok {
			return settings, fmt.Errorf("line %d of %s has a syntax error", i+1, path)
		}
		more, failed := expand(d, s, filepath.Dir(path), depth+1)
		if settings = append(settings, more...); failed != nil {
			return settings, failed
		}
	}
	return settings, nil
}

// expand returns the settings for which a line of a file in dir stands.
func expand(d pgdata.Directory, s postgres.Setting, dir string, depth int) (settings []postgres.Setting, err error) {
	if s.Name == "" {
		return nil, nil
	}
	switch path := Absolute(dir, s.Value); s.Name {
	case "include", "include_if_exists":
		if _, err = os.Stat(path); errors.Is(err, fs.ErrNotExist) && s.Name != "include" {
			return nil, nil
		}
		return Read(d, path, depth)
	case "include_dir":
		entries, failed := os.ReadDir(path)
		for _, e := range entries {
			if failed == nil && !e.IsDir() && strings.HasSuffix(e.Name(), ".conf") && !strings.HasPrefix(e.Name(), ".") {
				var more []postgres.Setting
				more, failed = Read(d, filepath.Join(path, e.Name()), depth)
				settings = append(settings, more...)
			}
		}
		return settings, failed
	}
	return []postgres.Setting{s}, nil
}
