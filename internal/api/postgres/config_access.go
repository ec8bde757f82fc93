package postgres

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// The private properties that say who may connect, and how.
const (
	PropAccessRules = "AccessRules" // MULTI_SZ: lines of pg_hba.conf, which precede the rules of PropAllow
	PropTLS         = "TLS"         // TLSOffered or TLSRequired; "" offers TLS if PropTLSSecret is set
	PropTLSNames    = "TLSNames"    // MULTI_SZ: further host names and addresses for the certificates
	PropTLSSecret   = "TLSSecret"   // a generated secret, from which the key of the authority derives

	PropDatabase      = "Database"      // the database of an application, which is made once
	PropOwner         = "Owner"         // the role that owns it; "" selects the name of the database
	PropOwnerPassword = "OwnerPassword" // an optional secret: the password of that role
)

// The values of PropTLS.
const (
	TLSOffered  = "offered"
	TLSRequired = "required"
)

const (
	maxNameLength = 63   // bytes; PostgreSQL truncates a longer name
	maxRuleLength = 1024 // bytes
	maxHostLength = 253  // bytes
)

// ParseTLS returns the value of PropTLS in lower case.
func ParseTLS(text string) (string, error) {
	mode := strings.ToLower(text)
	if mode != "" && mode != TLSOffered && mode != TLSRequired {
		return "", fmt.Errorf("%q is neither %s nor %s", text, TLSOffered, TLSRequired)
	}
	return mode, nil
}

var hostName = regexp.MustCompile(`^(\*\.)?([a-z0-9_][a-z0-9_-]{0,62}\.)*[a-z0-9_][a-z0-9_-]{0,62}$`)

// ParseTLSName parses an entry of PropTLSNames.
func ParseTLSName(text string) (string, error) {
	name := strings.ToLower(strings.TrimSpace(text))
	if address, err := netip.ParseAddr(name); err == nil && address.Zone() == "" {
		return address.Unmap().String(), nil
	}
	if len(name) > maxHostLength || !hostName.MatchString(name) {
		return "", fmt.Errorf("%q is neither an IP address nor a host name in ASCII", text)
	}
	return name, nil
}

// CheckApplication checks the values of PropDatabase and PropOwner. Both may be empty.
func CheckApplication(database, owner string) error {
	if owner == "" {
		owner = database
	}
	for _, name := range []string{database, owner} {
		if len(name) > maxNameLength || !isLine(name) {
			return fmt.Errorf("%q is not a name of at most %d bytes without control characters", name, maxNameLength)
		}
	}
	switch {
	case database == "" && owner != "":
		return fmt.Errorf("the owner %q has no database: name one", owner)
	case slices.Contains([]string{"postgres", "template0", "template1"}, database):
		return fmt.Errorf("the database %s belongs to PostgreSQL: choose another name", database)
	case slices.Contains([]string{Role, Superuser, "public", "none"}, owner) || strings.HasPrefix(owner, "pg_"):
		return fmt.Errorf("the role name %s is reserved: choose another owner", owner)
	}
	return nil
}

func isLine(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, unicode.IsControl)
}

var (
	// A field of pg_hba.conf goes on after a comma. The last alternative is a comment.
	ruleField   = regexp.MustCompile(`(?:"[^"]*"|, *|[^ "#])+|#.*`)
	ruleFile    = regexp.MustCompile(`(^|, *)@`)
	ruleTypes   = []string{"local", "host", "hostssl", "hostnossl", "hostgssenc", "hostnogssenc"}
	ruleMethods = []string{"scram-sha-256", "reject", "cert", "peer", "trust", "md5", "password", "gss", "ident", "ldap", "radius", "pam", "oauth"}
)

// ParseAccessRule checks the form of an entry of PropAccessRules, and returns it without its
// comment. Only PostgreSQL can judge the options of a method.
func ParseAccessRule(text string) (string, error) {
	line := strings.TrimSpace(strings.ReplaceAll(text, "\t", " "))
	if len(line) > maxRuleLength || !isLine(line) {
		return "", fmt.Errorf("a rule must be one line of at most %d bytes", maxRuleLength)
	}
	if strings.Contains(line, "ldapbindpasswd") || strings.Contains(line, "radiussecret") {
		return "", errors.New("a rule must hold no password, because all who may read the cluster see it: put it into pg_hba.conf")
	}
	fields := slices.DeleteFunc(ruleField.FindAllString(line, -1), func(field string) bool { return field[0] == '#' })
	rule := strings.TrimSpace(strings.Join(fields, " "))
	err := checkRuleFields(fields)
	if strings.Contains(ruleField.ReplaceAllString(line, ""), `"`) || strings.HasSuffix(rule, `\`) {
		err = errors.New("has an open quote, or ends in a backslash")
	}
	if err != nil {
		return "", fmt.Errorf("the rule %q %w", line, err)
	}
	return rule, nil
}

func checkRuleFields(fields []string) error {
	form := errors.New("is not of the form TYPE DATABASE USER ADDRESS METHOD, such as hostssl shop app 192.0.2.0/24 scram-sha-256" +
		" (on a command line, put a rule with commas in double quotes)")
	if len(fields) < 4 || !slices.Contains(ruleTypes, fields[0]) {
		return form
	}
	rest := fields[3:]
	if fields[0] != "local" {
		if _, err := netip.ParsePrefix(rest[0]); err != nil && strings.Contains(rest[0], "/") {
			return fmt.Errorf("has %s, which is not a network such as 192.0.2.0/24", rest[0])
		}
		if isAddress(rest[0]) {
			if rest = rest[1:]; len(rest) == 0 || !isAddress(rest[0]) {
				return errors.New("has an address without a prefix length, such as /32")
			}
		}
		rest = rest[1:]
	}
	switch {
	case len(rest) == 0:
		return form
	case !slices.Contains(ruleMethods, rest[0]):
		return fmt.Errorf("has the unknown method %s: use one of %s", rest[0], strings.Join(ruleMethods, ", "))
	case slices.ContainsFunc(rest[1:], func(option string) bool { return !strings.Contains(option, "=") }):
		return errors.New("has an option that is not of the form NAME=VALUE")
	case slices.ContainsFunc(fields, ruleFile.MatchString):
		return errors.New("names a file with @, which the nodes do not share: list the names")
	}
	return nil
}

func isAddress(text string) bool {
	_, err := netip.ParseAddr(text)
	return err == nil
}
