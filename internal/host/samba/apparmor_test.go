package samba

import (
	"strings"
	"testing"
)

func TestEnforcedProfile(t *testing.T) {
	for profiles, want := range map[string]string{
		"":                                  "",
		"nmbd (complain)\nsmbd (enforce)\n": "smbd",
		"/usr/sbin/smbd (kill)\n":           "/usr/sbin/smbd",
		"smbd (complain)\nnmbd (enforce)\n": "",
		"ksmbd (enforce)\nother//smbd (enforce)\n": "",
	} {
		if got := enforcedProfile(profiles); got != want {
			t.Errorf("%q: got %q, want %q", profiles, got, want)
		}
	}
}

func FuzzEnforcedProfile(f *testing.F) {
	f.Add("nmbd (complain)\nsmbd (enforce)\n")
	f.Fuzz(func(t *testing.T, profiles string) {
		if name := enforcedProfile(profiles); !strings.Contains(profiles, name) || strings.Contains(name, "\n") {
			t.Errorf("got %q", name)
		}
	})
}
