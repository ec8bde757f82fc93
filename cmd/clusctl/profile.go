package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"clusd/internal/frontend/exit"
	"clusd/internal/text/usertext"
	"clusd/internal/text/yamltext"
)

// profile is the file that supplies the hosts and the account when flags and environment do not.
type profile struct {
	Hosts    []string `json:"hosts"`
	Kerberos bool     `json:"kerberos,omitempty"` // log on with the user's tickets
	User     string   `json:"user,omitempty"`
	Password string   `json:"password,omitempty"`
}

// profilePath returns CLUSCTL_PROFILE, or else clusctl.yaml in the user's configuration directory.
func (a *app) profilePath() (string, error) {
	if path := a.getenv("CLUSCTL_PROFILE"); path != "" {
		return path, nil
	}
	dir, err := os.UserConfigDir()
	if err != nil {
		return "", fmt.Errorf("find the profile: %w; name it in CLUSCTL_PROFILE", err)
	}
	return filepath.Join(dir, "clusd", "clusctl.yaml"), nil
}

// loadProfile reads the profile. A missing file is an empty profile. The file holds a password, so
// loadProfile refuses it if other users have access to it.
func (a *app) loadProfile() (*profile, error) {
	path, err := a.profilePath()
	if err != nil {
		return &profile{}, nil // a service has no home directory, but the environment may be enough
	}
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return &profile{}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("profile: %w", err)
	}
	if runtime.GOOS != "windows" && info.Mode().Perm()&0o077 != 0 { // Windows has no mode bits
		return nil, exit.Usagef("profile %s may be read by others: chmod 600 it", path)
	}
	data, err := usertext.Load(nil, path, usertext.MaxSettings)
	if err != nil {
		return nil, fmt.Errorf("profile: %w", err)
	}
	p, err := parseProfile(data)
	if err != nil {
		return nil, exit.Usagef("profile %w", usertext.InFile(path, err))
	}
	return p, nil
}

// parseProfile parses a profile. Its errors quote nothing of the file: after a typing error, even
// a key may contain the password.
func parseProfile(data []byte) (*profile, error) {
	const allowed = "allowed keys: hosts, kerberos, user, password"
	p := &profile{}
	docs, err := yamltext.Parse(data)
	switch {
	case err != nil || len(docs) == 0:
		return p, err
	case len(docs) > 1:
		return nil, usertext.Errorf(docs[1].Line, "a second document; allowed: one")
	case docs[0].Kind != yamltext.Mapping:
		return nil, usertext.Errorf(docs[0].Line, "not a mapping; %s", allowed)
	}
	for _, f := range docs[0].Fields {
		v := f.Value
		ok, takes := v.Kind <= yamltext.Scalar && !v.Anchored, "one value: put it in quotes"
		switch f.Key {
		case "hosts":
			p.Hosts, ok = v.Texts()
			takes = "a host or a list of hosts"
		case "kerberos":
			p.Kerberos, ok = yamltext.Bool(v.Text)
			ok, takes = ok || v.Kind == yamltext.Null, "true or false"
		case "user":
			p.User = v.Text
		case "password":
			p.Password = v.Text
		default:
			return nil, usertext.Errorf(f.Line, "unknown key; %s", allowed)
		}
		if !ok {
			return nil, usertext.Errorf(f.Line, "%s takes %s", f.Key, takes)
		}
	}
	return p, nil
}

// saveProfile writes the profile and returns its path.
func (a *app) saveProfile(p *profile) (string, error) {
	path, err := a.profilePath()
	if err != nil {
		return "", err
	}
	text, err := yamltext.Marshal(p)
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return "", fmt.Errorf("profile: %w", err)
	}
	if err := os.WriteFile(path, text, 0o600); err != nil {
		return "", fmt.Errorf("profile: %w", err)
	}
	return path, nil
}
