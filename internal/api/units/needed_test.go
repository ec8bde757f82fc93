package units

import (
	"path"
	"slices"
	"strings"
	"testing"
)

func TestNeededUnitsComeWithAdvice(t *testing.T) {
	for advice, units := range map[string]string{
		"a second sshd":        "ssh.service sshd.service ssh.socket",
		"another name":         "clusd.service clusd-stop-web.service",
		"type IP Address":      "networking.service NetworkManager.service systemd-networkd.socket network-online.target",
		"no firewall":          "nftables.service firewalld.service",
		"clock":                "chrony.service systemd-timesyncd.service",
		"reach its disks":      "iscsid.socket multipathd.service",
		"type Container":       "docker.service docker.socket snap.docker.dockerd.service",
		"type Virtual Machine": "libvirtd-ro.socket virtqemud.service",
		"operating system":     "dbus.socket systemd-journald.service udev.service getty@tty1.service multi-user.target",
	} {
		for unit := range strings.FieldsSeq(units) {
			if why := Needed(unit); !strings.Contains(why, advice) {
				t.Errorf("%s: got %q, want %q in it", unit, why, advice)
			}
		}
	}
}

func TestApplicationsAreNotNeeded(t *testing.T) {
	const units = "nginx.service sshd-sftp.service ssh-tunnel.service docker-registry.service podman-web.service " +
		"systemd-nspawn@web.service systemd-socket-proxyd@db.socket systemd-journal-remote.service lxc@web.service " +
		"clusdash.service network-monitor.service shop.target default.service rsyslog.service postfix.service"
	for unit := range strings.FieldsSeq(units) {
		if why := Needed(unit); why != "" {
			t.Errorf("%s is refused: %s", unit, why)
		}
	}
}

func TestLocalUnits(t *testing.T) {
	for unit, want := range map[string]string{
		"cron.service": "their scheduled jobs", "postfix@-.service": "their local mail",
		"postfix@relay.service": "", "nginx.service": "",
	} {
		if got := Local(unit); got != want {
			t.Errorf("%s: got %q, want %q", unit, got, want)
		}
	}
}

func TestPatternsOfUnitsAreValid(t *testing.T) {
	for _, c := range slices.Concat(neededUnits, localUnits, []unitClass{applications}) {
		for pattern := range strings.FieldsSeq(c.services + " " + c.targets) {
			if _, err := path.Match(pattern, ""); err != nil {
				t.Errorf("%s: %v", pattern, err)
			}
		}
	}
}
