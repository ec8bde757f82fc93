package samba

import (
	"fmt"
	"os"
	"path"
	"strings"
)

// profilesFile lists the loaded AppArmor profiles, each as "NAME (MODE)".
const profilesFile = "/sys/kernel/security/apparmor/profiles"

// Explain adds advice to a failure of smbd if AppArmor enforces a profile for it. The standard
// profile forbids clusd's directories, and smbd's own message does not name AppArmor.
func Explain(failure error) error {
	profiles, _ := os.ReadFile(profilesFile) // it is missing without AppArmor
	name := enforcedProfile(string(profiles))
	if name == "" {
		return failure
	}
	return fmt.Errorf("%w; AppArmor enforces the profile %q, which needs the rules in docs/guides/apparmor.md", failure, name)
}

// enforcedProfile returns the name of smbd's profile in the text of profilesFile, or "" if there is
// none or it denies nothing. Older profiles are named after the program's path.
func enforcedProfile(profiles string) string {
	for line := range strings.Lines(profiles) {
		name, mode, _ := strings.Cut(strings.TrimSpace(line), " ")
		if path.Base(name) == "smbd" && !strings.Contains(name, "//") && (mode == "(enforce)" || mode == "(kill)") {
			return name
		}
	}
	return ""
}
