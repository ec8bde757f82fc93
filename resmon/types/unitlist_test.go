package types

import "testing"

func TestOfferedUnits(t *testing.T) {
	for _, c := range []struct {
		name, state string
		want        bool
	}{
		{"nginx.service", "disabled", true},
		{"report.timer", "static", true},
		{"openvpn@office.service", "enabled", true},
		{"openvpn@.service", "disabled", false},
		{"sshd.service", "alias", false},
		{"old.service", "masked-runtime", false},
		{"docker.service", "enabled", false},
		{"ssh.service", "enabled", false},
		{"multi-user.target", "static", false},
		{"shop.target", "static", true},
		{"shop.socket", "enabled", true},
		{"systemd-nspawn@web.service", "enabled", true},
		{"clusd.service", "enabled", false},
		{"systemd-journald.service", "static", false},
	} {
		if got := isOffered(c.name, c.state); got != c.want {
			t.Errorf("%s, which is %s: offered %t", c.name, c.state, got)
		}
	}
}
