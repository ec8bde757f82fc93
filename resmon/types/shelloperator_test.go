package types

import (
	"strings"
	"testing"
)

func TestCheckNoShell(t *testing.T) {
	for line, refused := range map[string]bool{
		`/bin/echo down | /bin/grep -q up`:      true,
		`/bin/echo down|/bin/grep -q up`:        true,
		`/bin/true && /bin/false`:               true,
		`/bin/true; /bin/false`:                 true,
		`/bin/check >/dev/null 2>&1`:            true,
		`/bin/check &`:                          true,
		"/bin/test `/bin/cat /run/x` = up":      true,
		`/bin/test $(/bin/cat /run/x) = up`:     true,
		`/bin/sh -c '/bin/echo up | grep up'`:   false,
		`/bin/sh -c "a \" && b"`:                false,
		`/bin/find / -exec /bin/true {} \;`:     false,
		`/usr/bin/curl http://[::1]/?a=1&b=$HO`: false,
	} {
		info := WithHealthCheck(Info{})
		err := info.checkNewHealthCheck(Properties{HealthCheck: line})
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "/bin/sh -c") {
			t.Errorf("%s: %v", line, err)
		}
	}
}

// A line is accepted whenever all of it is quoted.
func FuzzCheckNoShell(f *testing.F) {
	f.Add(`a | b \`)
	f.Fuzz(func(t *testing.T, line string) {
		_ = CheckNoShell(line)
		if err := CheckNoShell("'" + strings.ReplaceAll(line, "'", `'\''`) + "'"); err != nil {
			t.Error(err)
		}
	})
}
