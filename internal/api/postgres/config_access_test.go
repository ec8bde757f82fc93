package postgres

import (
	"strings"
	"testing"
)

var ruleCases = []struct{ text, rule, refusal string }{
	{text: " hostssl\tshop  app 192.0.2.0/24 scram-sha-256 # it's \"ours\r\n", rule: "hostssl shop app 192.0.2.0/24 scram-sha-256"},
	{text: `local "a  #b",c, d all peer map=x`, rule: `local "a  #b",c, d all peer map=x`},
	{text: "host all all 192.0.2.0 255.255.255.0 reject", rule: "host all all 192.0.2.0 255.255.255.0 reject"},
	{text: "# a comment", refusal: "TYPE DATABASE"},
	{text: "include a b c d", refusal: "TYPE DATABASE"},
	{text: "host all all trust", refusal: "TYPE DATABASE"},
	{text: "host all all 192.0.2.1 trust", refusal: "prefix length"},
	{text: "host all all 192.0.2.0/33 trust", refusal: "not a network"},
	{text: "host all all all scram", refusal: "unknown method"},
	{text: "host all all all trust me", refusal: "NAME=VALUE"},
	{text: "host all a,@admins all trust", refusal: "names a file"},
	{text: `host "all all all trust`, refusal: "open quote"},
	{text: `local all all peer map=x\`, refusal: "backslash"},
	{text: "local all all peer\nlocal all all trust", refusal: "one line"},
	{text: "host all all all ldap ldapbindpasswd=x", refusal: "no password"},
}

func TestParseAccessRule(t *testing.T) {
	for _, c := range ruleCases {
		if got, err := ParseAccessRule(c.text); !refused(err, c.refusal) || got != c.rule {
			t.Errorf("%q: got %q, %v", c.text, got, err)
		}
	}
}

func FuzzParseAccessRule(f *testing.F) {
	for _, c := range ruleCases {
		f.Add(c.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		rule, err := ParseAccessRule(text)
		if err != nil {
			return
		}
		if again, _ := ParseAccessRule(rule); again != rule || strings.ContainsAny(rule, "\x00\r\n") || strings.Count(rule, `"`)%2 != 0 {
			t.Errorf("accepted %q, which is read back as %q", rule, again)
		}
	})
}

func FuzzParseTLSName(f *testing.F) {
	for text, want := range map[string]string{
		" DB.Example.com": "db.example.com", "*.example.com": "*.example.com", "2001:DB8::0:1": "2001:db8::1",
		"": "", "a..b": "", "bücher.example": "", "192.0.2.0/24": "",
	} {
		f.Add(text)
		if got, err := ParseTLSName(text); got != want || (err != nil) != (want == "") {
			f.Errorf("%q: got %q, %v", text, got, err)
		}
	}
	f.Fuzz(func(t *testing.T, text string) {
		name, _ := ParseTLSName(text)
		if again, _ := ParseTLSName(name); again != name {
			t.Errorf("%q is read back as %q", name, again)
		}
	})
}

func TestCheckApplication(t *testing.T) {
	for names, want := range map[[2]string]string{
		{}: "", {`a "b'`}: "", {"pg_x", "app"}: "", {"pg_x"}: "reserved", {"shop", Role}: "reserved", {"", "app"}: "no database",
		{"template1"}: "belongs to", {strings.Repeat("ü", 32)}: "63 bytes", {"a\nb"}: "control",
	} {
		if err := CheckApplication(names[0], names[1]); !refused(err, want) {
			t.Errorf("%q: got %v, want %q", names, err, want)
		}
	}
}
