package fileserver

import (
	"fmt"
	"regexp"
	"strings"

	"clusd/resmon/types"
)

// This file refuses property values that Samba would not take as they were typed. Package types
// refuses line breaks in every string.

// sambaVariable matches the variables of smb.conf(5). Samba has no way to quote them.
var sambaVariable = regexp.MustCompile(`%(?:[DGHIJLMNPRSTUVadghijmptuvw]|\$\()`)

// checkSambaValue refuses a value in which Samba would replace or drop something.
func checkSambaValue(p types.Properties, name string) error {
	switch text := p.Text(name); {
	case sambaVariable.MatchString(text):
		return fmt.Errorf("property %s: Samba would replace %s in %q as a variable: remove the percent sign, or put a space after it",
			name, sambaVariable.FindString(text), text)
	case text != strings.TrimSpace(text):
		return fmt.Errorf("property %s: Samba would drop the white space around %q: remove it", name, text)
	case strings.HasPrefix(text, `"`) && strings.HasSuffix(text, `"`) && strings.Count(text, `"`) <= 2:
		return fmt.Errorf("property %s: Samba would drop the quotes around %s: remove them", name, text)
	}
	return nil
}

// CheckNew refuses values with which a share that is already stored still serves its clients.
func (shareType) CheckNew(p types.Properties) error {
	return checkSambaValue(p, "Remark")
}

// CheckNew refuses values with which a server that is already stored may still serve its clients.
func (serverType) CheckNew(p types.Properties) error {
	if path := p.Text("PasswordDatabase"); strings.Contains(path, "  ") || strings.Contains(path, "\t") {
		return fmt.Errorf("property PasswordDatabase: Samba would shorten the white space in %q: choose another path", path)
	}
	return checkSambaValue(p, "PasswordDatabase")
}

// checkPasswordDatabase refuses a path that would change other lines of smb.conf.
func checkPasswordDatabase(p types.Properties) error {
	path := p.Text("PasswordDatabase")
	if strings.HasSuffix(strings.TrimSpace(path), `\`) {
		return fmt.Errorf("property PasswordDatabase: %q ends with a backslash, which continues a line of smb.conf: remove it", path)
	}
	return nil
}
