package redact

import (
	"slices"
	"strings"
	"testing"
)

// The first line of each list has the parameters of Debian 12's resource-agents and fence-agents
// that are about credentials.
func TestIsPassword(t *testing.T) {
	for want, names := range map[bool]string{
		true: `access_key admin_password apikey check_passwd community db_passwd erlang_cookie hexadecimal_kg incoming_password
			monitor_password monpassword passwd password replication_passwd secret secret_key snmp_priv_passwd test_pass test_passwd token
			Password PrimaryKey PrimaryToken AccountKey api_key PGPASSWORD MYSQL_PWD SECRET_KEY_BASE password2 --db-pass`,
		false: `auth auth_url check_passwd_use_empty cookie_file erlang_cookie_file key key_file keyfile named_keytab_file no_password
			passwd_script password_script replication_master_ssl_key smb_passdb_backend snmp_priv_passwd_script tlskey token_file use_cookies
			password_file PasswordDatabase DnsKeyFile PWD bypass passive AWS_ACCESS_KEY_ID --password-stdin`,
	} {
		for name := range strings.FieldsSeq(names) {
			if IsPassword(name) != want {
				t.Errorf("IsPassword(%q) is not %v", name, want)
			}
		}
	}
}

func TestText(t *testing.T) {
	for text, want := range map[string]string{
		"user=a,password=b,c vers=3":           "user=a,password=(hidden) vers=3",
		`/bin/db -v --password "a b" --port 1`: "/bin/db -v --password (hidden) --port 1",
		"/bin/db --password --token=a":         "/bin/db --password --token=(hidden)",
		"url=postgres://ann:p@ss@db/shop":      "url=postgres://ann:(hidden)@db/shop",
		"http://db:80/a@b password_file=/a":    "http://db:80/a@b password_file=/a",
		"password=":                            "password=",
	} {
		if got := Text("options", text); got != want {
			t.Errorf("Text(%q) = %q, want %q", text, got, want)
		}
	}
	if Text("passwd", "a b") != Hidden || Text("passwd", "") != "" {
		t.Error("a password is not hidden as a whole, or an empty one is")
	}
	got := List("Options", []string{"A=1", "DB_PASSWORD=a b", "--env=TOKEN=c", "--password", "d", "e"})
	if want := []string{"A=1", "DB_PASSWORD=(hidden)", "--env=TOKEN=(hidden)", "--password", Hidden, "e"}; !slices.Equal(got, want) {
		t.Errorf("List = %q, want %q", got, want)
	}
}

func TestFilter(t *testing.T) {
	first := Filter{}.WithSecret("abc\ncde\n")
	f := first.WithProperty("Environment", []string{"TOKEN=1", "PASS=long"}).WithProperty("CommandLine", "db --password 'x y z'")
	if got, want := f.Apply("abcde 1 long, x y z"), "*** 1 ***, ***"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := first.Apply("long"); got != "long" {
		t.Errorf("extending a filter has changed it: %q", got)
	}
}

func FuzzText(f *testing.F) {
	f.Add("a --password 'b c' x://d:e@f token=g")
	f.Fuzz(func(t *testing.T, text string) {
		if got := Text("options", text); got != text && !strings.Contains(got, Hidden) {
			t.Errorf("%q became %q", text, got)
		}
		Filter{}.WithProperty("options", []string{text, text}).Apply(text)
	})
}
